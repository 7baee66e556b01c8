//! Bar charts of the measured rates.

use std::path::Path;

use anyhow::{Result, anyhow};
use plotters::prelude::*;

use crate::backlog;
use crate::results::Measurement;

const SIZE: (u32, u32) = (900, 480);
const RATE_COLOR: RGBColor = RGBColor(37, 99, 175);
const LIMIT_COLOR: RGBColor = RGBColor(190, 190, 190);

/// Writes an SVG file for each chart that has measurements.
pub(crate) fn write(directory: &Path, measurements: &[Measurement]) -> Result<()> {
    // Names with an underscore are variants, and the rate of `steady` is an input rather than a result.
    let headline: Vec<&Measurement> = measurements
        .iter()
        .filter(|measurement| {
            !measurement.rate().is_nan() && !measurement.name.contains('_') && measurement.name != "steady"
        })
        .collect();
    write_chart(
        &directory.join("rates.svg"),
        "orders per second (grey: the limit)",
        &headline,
    )?;

    let scale: Vec<&Measurement> = measurements
        .iter()
        .filter(|measurement| measurement.name.starts_with("scale_"))
        .collect();
    write_chart(
        &directory.join("scale.svg"),
        "orders per second, by workers and pipelines",
        &scale,
    )?;

    let backlog: Vec<&Measurement> = measurements
        .iter()
        .filter(|measurement| measurement.name.starts_with(backlog::NAME_PREFIX))
        .collect();
    write_chart(
        &directory.join("backlog.svg"),
        "orders per second, by backlog size",
        &backlog,
    )
}

fn write_chart(path: &Path, title: &str, measurements: &[&Measurement]) -> Result<()> {
    if measurements.is_empty() {
        return Ok(());
    }

    draw(path, title, measurements).map_err(|error| anyhow!("drawing {}: {error}", path.display()))
}

fn draw(path: &Path, title: &str, measurements: &[&Measurement]) -> Result<(), Box<dyn std::error::Error>> {
    let highest = measurements
        .iter()
        .flat_map(|measurement| [measurement.rate(), measurement.limit()])
        .filter(|value| !value.is_nan())
        .fold(0.0, f64::max);

    let area = SVGBackend::new(path, SIZE).into_drawing_area();
    area.fill(&WHITE)?;

    let count = measurements.len() as f64;
    let mut chart = ChartBuilder::on(&area)
        .caption(title, ("sans-serif", 18))
        .margin(12)
        .x_label_area_size(30)
        .y_label_area_size(70)
        .build_cartesian_2d(0.0..count, 0.0..highest * 1.1)?;
    chart
        .configure_mesh()
        .disable_x_mesh()
        .x_labels(0)
        .y_label_formatter(&|value| format!("{value:.0}"))
        .draw()?;

    // Each measurement gets one unit of the x axis, in which the bar of its rate overlaps that of its limit.
    for (index, measurement) in measurements.iter().enumerate() {
        let left = index as f64;
        if !measurement.limit().is_nan() {
            chart.draw_series([Rectangle::new(
                [(left + 0.1, 0.0), (left + 0.5, measurement.limit())],
                LIMIT_COLOR.filled(),
            )])?;
        }
        chart.draw_series([Rectangle::new(
            [(left + 0.3, 0.0), (left + 0.8, measurement.rate())],
            RATE_COLOR.filled(),
        )])?;

        let name = measurement
            .name
            .trim_start_matches("scale_")
            .trim_start_matches(backlog::NAME_PREFIX)
            .to_owned();
        let style = ("sans-serif", 13).into_font();
        chart.draw_series([Text::new(name, (left + 0.1, highest * 1.07), style)])?;
    }

    area.present()?;
    Ok(())
}
