//! Trace context of an order, which is passed on from its creation to its close: the header `traceparent` of W3C Trace
//! Context (<https://www.w3.org/TR/trace-context/#traceparent-header>), stored in the outbox and sent in messages. Only
//! this file and the program's telemetry depend on OpenTelemetry.

use std::fmt;
use std::str::FromStr;

use tracing::Span;

/// Name of the header, in HTTP and in AMQP.
pub const HEADER: &str = "traceparent";

/// Target of spans that exist only for tracing. Logs leave them out.
pub const TARGET: &str = "overdue::trace";

/// Maximum number of contexts that a span links to. A batch may have more; the rest is left out.
#[cfg(feature = "otel")]
const LINKS_MAX: usize = 32;

/// ID of a trace and of a span in it: `00-<trace ID>-<span ID>-<flags>`, in hexadecimal digits.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct TraceParent(String);

/// Error for a string that is not a trace context of version 00.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct BadTraceParent;

impl TraceParent {
    /// Returns the value of the header.
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl FromStr for TraceParent {
    type Err = BadTraceParent;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let parts: Vec<&str> = text.split('-').collect();
        let ["00", trace_id, span_id, flags] = parts[..] else {
            return Err(BadTraceParent);
        };

        if is_id(trace_id, 32) && is_id(span_id, 16) && is_hex(flags, 2) {
            Ok(Self(text.to_owned()))
        } else {
            Err(BadTraceParent)
        }
    }
}

/// Returns true for a trace ID or span ID with this number of digits. An ID of only zeros is invalid.
fn is_id(part: &str, digits: usize) -> bool {
    is_hex(part, digits) && part.bytes().any(|byte| byte != b'0')
}

fn is_hex(part: &str, digits: usize) -> bool {
    part.len() == digits && part.bytes().all(|byte| matches!(byte, b'0'..=b'9' | b'a'..=b'f'))
}

impl fmt::Display for TraceParent {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// Returns the trace context to pass on from within `span`: the context of the span itself. In a build without the
/// feature `otel`, spans have none; the result is then the context that all `parents` share, or `None` if they differ,
/// so that no order gets the trace of another.
#[must_use]
pub fn onward(span: &Span, parents: &[Option<TraceParent>]) -> Option<TraceParent> {
    context(span).or_else(|| shared_parent(parents).cloned())
}

/// Returns the context that all parents share, if there is one.
fn shared_parent(parents: &[Option<TraceParent>]) -> Option<&TraceParent> {
    let first = parents.first()?.as_ref()?;
    parents
        .iter()
        .all(|parent| parent.as_ref() == Some(first))
        .then_some(first)
}

/// Connects a span to the contexts of the messages that caused it, before it is entered. The span becomes the child of
/// a context that all of them share; if they differ, it links to each.
#[cfg(feature = "otel")]
pub fn follow(span: &Span, parents: &[Option<TraceParent>]) {
    use opentelemetry::trace::{SpanContext, SpanId, TraceContextExt, TraceFlags, TraceId, TraceState};
    use tracing_opentelemetry::OpenTelemetrySpanExt;

    let remote_context = |parent: &TraceParent| {
        // A `TraceParent` always has four valid parts, so none of the defaults is used.
        let parts: Vec<&str> = parent.0.split('-').collect();
        let trace = TraceId::from_hex(parts[1]).unwrap_or(TraceId::INVALID);
        let span = SpanId::from_hex(parts[2]).unwrap_or(SpanId::INVALID);
        let flags = u8::from_str_radix(parts[3], 16).unwrap_or(0);
        SpanContext::new(trace, span, TraceFlags::new(flags), true, TraceState::default())
    };

    if let Some(parent) = shared_parent(parents) {
        let context = opentelemetry::Context::new().with_remote_span_context(remote_context(parent));
        // The call fails if no collector is configured, which is harmless.
        let _ = span.set_parent(context);
        return;
    }

    let mut distinct: Vec<&TraceParent> = Vec::new();
    for parent in parents.iter().flatten() {
        if distinct.len() < LINKS_MAX && !distinct.contains(&parent) {
            distinct.push(parent);
        }
    }

    for parent in distinct {
        span.add_link(remote_context(parent));
    }
}

/// Does nothing, because this build records no traces.
#[cfg(not(feature = "otel"))]
pub fn follow(_span: &Span, _parents: &[Option<TraceParent>]) {}

#[cfg(feature = "otel")]
fn context(span: &Span) -> Option<TraceParent> {
    use opentelemetry::trace::TraceContextExt;
    use tracing_opentelemetry::OpenTelemetrySpanExt;

    let context = span.context();
    let context = context.span().span_context().clone();

    let flags = context.trace_flags().to_u8();
    let text = format!("00-{}-{}-{flags:02x}", context.trace_id(), context.span_id());
    context.is_valid().then_some(TraceParent(text))
}

#[cfg(not(feature = "otel"))]
fn context(_span: &Span) -> Option<TraceParent> {
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    const GOOD: &str = "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01";

    #[test]
    fn only_valid_version_00_headers_are_parsed() {
        assert_eq!(GOOD.parse::<TraceParent>().unwrap().as_str(), GOOD);

        for bad in [
            "",
            "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7",
            "01-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01",
            "00-00000000000000000000000000000000-00f067aa0ba902b7-01",
            "00-4BF92F3577B34DA6A3CE929D0E0E4736-00f067aa0ba902b7-01",
            "00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01-x",
        ] {
            assert_eq!(bad.parse::<TraceParent>(), Err(BadTraceParent), "{bad}");
        }
    }

    #[test]
    fn an_untraced_span_propagates_only_a_context_that_all_parents_share() {
        let one: Option<TraceParent> = Some(GOOD.parse().unwrap());
        let other = Some(GOOD.replace("4bf9", "4bf8").parse().unwrap());
        let span = Span::none();

        assert_eq!(onward(&span, &[one.clone(), one.clone()]), one);
        assert_eq!(onward(&span, &[one.clone(), other]), None);
        assert_eq!(
            onward(&span, &[one.clone(), None]),
            None,
            "the neighbour belongs to no trace"
        );
        assert_eq!(onward(&span, &[None, one]), None);
        assert_eq!(onward(&span, &[]), None);
    }
}
