//! Metrics of the periodic loops of this process.

use std::fmt;
use std::time::UNIX_EPOCH;

use periodic::Runner;
use prometheus_client::collector::Collector;
use prometheus_client::encoding::DescriptorEncoder;

use super::samples::MetricWriter;

/// `LoopMetrics` computes its values on each request, because a loop that hangs cannot update a gauge.
#[derive(Debug)]
pub(super) struct LoopMetrics(pub(super) Runner);

impl Collector for LoopMetrics {
    fn encode(&self, encoder: DescriptorEncoder<'_>) -> fmt::Result {
        let mut successes = Vec::new();
        let mut delays = Vec::new();
        for status in self.0.statuses() {
            let labels = vec![("loop", status.name.as_str().to_owned())];
            let success = status.last_success.and_then(|at| at.duration_since(UNIX_EPOCH).ok());

            successes.push((labels.clone(), success.unwrap_or_default().as_secs_f64()));
            delays.push((labels, status.delay.as_secs_f64()));
        }

        let mut writer = MetricWriter(encoder);
        let help = "Time of the last successful round of a periodic loop; 0 before the first";
        writer.gauges("loop_last_success_timestamp_seconds", help, &successes)?;

        let help = "Time for which a periodic loop has been failing or has made no progress";
        writer.gauges("loop_delay_seconds", help, &delays)
    }
}
