//! Messages that services publish to `overdue.commands` to arm and cancel timers. Workers read them, and park or
//! requeue single commands.

use std::borrow::Cow;

use lapin::BasicProperties;
use lapin::message::Delivery;
use order::{Attempts, BadTimeoutId, Deadline, ParkReason, TimerId, check_timer_due};
use serde::Deserialize;
use serde_json::value::RawValue;
use trace::TraceParent;

use super::compression::{compression_of, decompressed};
use super::headers::{ATTEMPT_HEADER, attempts, insert_attempts, traceparent};
use super::republish::{parked_headers, republished, republished_headers};
use super::wire::{BODY_BYTES_MAX, BadEntry, DecodeError, ORDERS_MAX, envelope};
use crate::OutgoingMessage;
use crate::topology::{COMMANDS_EXCHANGE, COMMANDS_QUEUE, PARKED_EXCHANGE};

/// A message with commands about timers, with its body already read.
pub struct CommandMessage {
    /// The commands, first those that arm a timer, or the reason why the message cannot be read.
    pub content: Result<Vec<Command>, DecodeError>,
    /// Entries that are not valid commands, each with the list that contained it.
    pub bad_entries: Vec<(CommandList, BadEntry)>,
    body: Vec<u8>,
    properties: BasicProperties,
    pub(crate) tag: u64,
}

/// A command about one timer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Command {
    /// The timer.
    pub id: TimerId,
    /// The change to the timer.
    pub action: CommandAction,
    /// A number that the sender increases with each command about the timer. `None` means that the command always
    /// applies.
    pub version: Option<i64>,
    /// The entry of the message, byte for byte.
    json: Box<str>,
}

/// The change that a command makes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum CommandAction {
    /// Arms the timer.
    Arm {
        /// The time at which the timer fires.
        due: Deadline,
        /// The data of the timer's event, as JSON.
        data: Option<String>,
    },
    /// Cancels the timer.
    Cancel,
}

/// A list of commands in a message.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CommandList {
    /// The timers to be armed.
    Arm,
    /// The timers to be cancelled.
    Cancel,
}

/// The version of the body's format (its field `v`) that this program reads and writes.
const VERSION: u8 = 1;

/// Maximum size of a timer's data.
const DATA_BYTES_MAX: usize = 8192;

impl CommandMessage {
    pub(crate) fn read(delivery: Delivery) -> Self {
        // A body that is valid UTF-8 counts as uncompressed, even if the properties name a compression.
        let compression = compression_of(&delivery.properties).filter(|_| std::str::from_utf8(&delivery.data).is_err());
        let body = decompressed(compression.as_deref(), &delivery.data);
        let (content, bad_entries) = match body.and_then(|body| decode(&body)) {
            Ok((commands, bad_entries)) => (Ok(commands), bad_entries),
            Err(error) => (Err(error), Vec::new()),
        };

        let Delivery {
            data: body,
            properties,
            delivery_tag: tag,
            ..
        } = delivery;
        Self {
            content,
            bad_entries,
            body,
            properties,
            tag,
        }
    }

    /// Returns the trace context, if the headers have one.
    #[must_use]
    pub fn traceparent(&self) -> Option<TraceParent> {
        traceparent(&self.properties)
    }

    /// Returns the number and results of the earlier attempts to execute the commands.
    #[must_use]
    pub fn attempts(&self) -> Attempts {
        self.properties
            .headers()
            .as_ref()
            .map_or_else(Attempts::default, |headers| attempts(headers, ATTEMPT_HEADER))
    }

    /// Returns the whole message, byte for byte, to be parked.
    #[must_use]
    pub fn parked(&self, reason: ParkReason, detail: &str) -> OutgoingMessage {
        self.parked_with(None, reason, detail)
    }

    /// Returns a message to be parked that has only this bad entry, byte for byte.
    #[must_use]
    pub fn parked_entry(&self, list: CommandList, entry: &BadEntry) -> OutgoingMessage {
        let body = body_of(list, entry.json.get());
        self.parked_with(Some(body), entry.error.reason(), &entry.error.to_string())
    }

    /// Returns a message to be parked that has only this command.
    #[must_use]
    pub fn parked_command(&self, command: &Command, reason: ParkReason, detail: &str) -> OutgoingMessage {
        self.parked_with(Some(command.body()), reason, detail)
    }

    /// Returns a message that puts this command alone at the end of the queue, with these attempts.
    #[must_use]
    pub fn requeued_command(&self, command: &Command, attempts: &Attempts) -> OutgoingMessage {
        let mut headers = republished_headers(self.properties.headers().as_ref());
        insert_attempts(&mut headers, ATTEMPT_HEADER, attempts);

        republished(
            COMMANDS_EXCHANGE,
            String::new(),
            (&self.properties, &self.body),
            headers,
            Some(command.body()),
        )
    }

    /// Returns a message to be parked with this reason. `body` is its JSON body, or `None` to keep the original body.
    fn parked_with(&self, body: Option<Vec<u8>>, reason: ParkReason, detail: &str) -> OutgoingMessage {
        let headers = parked_headers(self.properties.headers().as_ref(), reason, detail);

        // The routing key is the name of the commands queue. By this key, `OutgoingMessage::requeued` recognises a
        // command when an operator requeues the parked message.
        republished(
            PARKED_EXCHANGE,
            COMMANDS_QUEUE.to_owned(),
            (&self.properties, &self.body),
            headers,
            body,
        )
    }
}

impl Command {
    fn body(&self) -> Vec<u8> {
        let list = match self.action {
            CommandAction::Arm { .. } => CommandList::Arm,
            CommandAction::Cancel => CommandList::Cancel,
        };
        body_of(list, &self.json)
    }
}

/// Returns the body of a message that has only this entry, in this list.
fn body_of(list: CommandList, entry: &str) -> Vec<u8> {
    let name = match list {
        CommandList::Arm => "arm",
        CommandList::Cancel => "cancel",
    };
    format!(r#"{{"v":{VERSION},"{name}":[{entry}]}}"#).into_bytes()
}

/// The valid commands of a message, and its invalid entries with the list that contained each.
type Decoded = (Vec<Command>, Vec<(CommandList, BadEntry)>);

/// Reads a body:
/// `{"v":1,"arm":[{"kind":…,"subject":…,"due":…,"data":…,"version":…}],"cancel":[{"kind":…,"subject":…,"version":…}]}`.
fn decode(body: &[u8]) -> Result<Decoded, DecodeError> {
    #[derive(Deserialize)]
    struct Parts<'a> {
        #[serde(borrow)]
        arm: Option<&'a RawValue>,
        #[serde(borrow)]
        cancel: Option<&'a RawValue>,
    }

    if body.len() > BODY_BYTES_MAX {
        return Err(DecodeError::TooLarge(body.len()));
    }
    let text = std::str::from_utf8(body).map_err(|error| DecodeError::NotUtf8(error.valid_up_to()))?;
    // `OtherForm` means that `v` is missing. It is replaced, because its text gives advice about order IDs.
    let parts: Parts<'_> = envelope(text).map_err(|error| match error {
        DecodeError::OtherForm => DecodeError::UnknownVersion("missing".to_owned()),
        error => error,
    })?;

    let lists = [
        (CommandList::Arm, list_entries(parts.arm)?),
        (CommandList::Cancel, list_entries(parts.cancel)?),
    ];

    let count = lists.iter().map(|(_, entries)| entries.len()).sum();
    if count == 0 {
        return Err(illegal_list());
    }
    if count > ORDERS_MAX {
        return Err(DecodeError::IllegalCommand(format!(
            "{count} commands; at most {ORDERS_MAX} fit into a message"
        )));
    }

    let mut commands = Vec::with_capacity(count);
    let mut bad_entries = Vec::new();
    for (list, entries) in lists {
        for json in entries {
            match decode_command(list, json.get()) {
                Ok(command) => commands.push(command),
                Err(error) => bad_entries.push((list, BadEntry { json, error })),
            }
        }
    }

    Ok((commands, bad_entries))
}

/// Splits a JSON list into its entries. A missing list counts as empty.
fn list_entries(list: Option<&RawValue>) -> Result<Vec<Box<RawValue>>, DecodeError> {
    match list {
        Some(list) => serde_json::from_str(list.get()).map_err(|_| illegal_list()),
        None => Ok(Vec::new()),
    }
}

fn illegal_list() -> DecodeError {
    DecodeError::IllegalCommand("`arm`, `cancel` or both must be lists, of which at least one is not empty".to_owned())
}

fn decode_command(list: CommandList, json: &str) -> Result<Command, DecodeError> {
    #[derive(Deserialize)]
    struct Fields<'a> {
        #[serde(borrow)]
        kind: Cow<'a, str>,
        #[serde(borrow)]
        subject: Cow<'a, str>,
        due: Option<String>,
        #[serde(borrow)]
        data: Option<&'a RawValue>,
        version: Option<i64>,
    }

    let illegal = |reason: String| DecodeError::IllegalCommand(reason);
    let fields: Fields<'_> = serde_json::from_str(json).map_err(|error| illegal(error.to_string()))?;
    let id = TimerId::new(&fields.kind, &fields.subject).map_err(BadTimeoutId::Timer)?;

    let action = match list {
        CommandList::Cancel => CommandAction::Cancel,
        CommandList::Arm => {
            let due = fields.due.ok_or_else(|| illegal("`due` is missing".to_owned()))?;
            let due: Deadline = due
                .parse()
                .map_err(|error: order::BadDeadline| illegal(error.to_string()))?;
            check_timer_due(due).map_err(|error| illegal(error.to_string()))?;

            let data = fields.data.map(|data| data.get().to_owned());
            let bytes = data.as_ref().map_or(0, String::len);
            if bytes > DATA_BYTES_MAX {
                return Err(illegal(format!(
                    "`data` has {bytes} bytes, at most {DATA_BYTES_MAX} are allowed"
                )));
            }
            CommandAction::Arm { due, data }
        }
    };

    Ok(Command {
        id,
        action,
        version: fields.version,
        json: json.into(),
    })
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn invalid_commands_do_not_affect_the_valid_ones() {
        let body = br#"{
            "v": 1,
            "arm": [
                {"kind":"sms","subject":"1","due":"2026-11-22T08:30:00Z","data":{"a": 1},"version":7},
                {"kind":"sms","subject":"2"},
                {"kind":"SMS","subject":"3","due":"2026-11-22T08:30:00Z"},
                7,
                {"kind":"sms","subject":"4","due":"9999-01-01T00:00:00Z"}
            ],
            "cancel": [{"kind":"sms","subject":"5","more":[]}, {"subject":"6"}]
        }"#;

        let (commands, bad_entries) = decode(body).unwrap();
        let names: Vec<(String, Option<i64>)> = commands.iter().map(|it| (it.id.to_string(), it.version)).collect();
        assert_eq!(names, [("sms:1".to_owned(), Some(7)), ("sms:5".to_owned(), None)]);

        let CommandAction::Arm { data, .. } = &commands[0].action else {
            panic!("the first command arms a timer")
        };
        assert_eq!(data.as_deref(), Some(r#"{"a": 1}"#));
        assert_eq!(&commands[1].action, &CommandAction::Cancel);

        let codes: Vec<&str> = bad_entries.iter().map(|(_, bad)| bad.error.reason().code()).collect();
        assert_eq!(
            codes,
            [
                "illegal_command",
                "illegal_timer_id",
                "illegal_command",
                "illegal_command",
                "illegal_command"
            ]
        );

        for (list, entry) in &bad_entries {
            let (valid, invalid) = decode(&body_of(*list, entry.json.get())).unwrap();
            let (_, isolated) = &invalid[0];
            assert!(valid.is_empty());
            assert_eq!(isolated.error, entry.error, "the entry has the same error on its own");
        }
    }

    #[test]
    fn each_error_has_its_code() {
        for (body, code) in [
            (&b"842317"[..], "not_json"),
            (b"\xff", "not_utf8"),
            (b"{}", "unknown_version"),
            (br#"{"v":2,"arm":[]}"#, "unknown_version"),
            (br#"{"v":1}"#, "illegal_command"),
            (br#"{"v":1,"arm":[],"cancel":[]}"#, "illegal_command"),
            (br#"{"v":1,"arm":{}}"#, "illegal_command"),
        ] {
            let Err(error) = decode(body) else {
                panic!("{body:?} was read")
            };
            assert_eq!(error.reason().code(), code, "{body:?}");
        }
    }

    proptest! {
        #[test]
        fn no_body_causes_a_panic(inner in r#"[{}\[\]":,a-z0-9\\ ]{0,60}"#) {
            let _ = decode(format!("{{\"v\":1,\"arm\":[{inner}]}}").as_bytes());
            let _ = decode(inner.as_bytes());
        }
    }
}
