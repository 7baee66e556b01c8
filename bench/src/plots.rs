//! The bar chart of the manual: the rate of each kind of burst next to its limit.

use std::path::Path;

use anyhow::{Result, anyhow};
use plotters::prelude::*;

use crate::ratio::with_commas;
use crate::results::Measurement;

/// Names of the plotted measurements, with their labels.
const BARS: [(&str, &str); 5] = [
    ("burst", "Overdue's tables"),
    ("single", "One order per message"),
    ("shop_burst", "Shop file, PostgreSQL"),
    ("mall_burst", "Shop file, MariaDB"),
    ("gateway", "An open payment each"),
];

// Layout, in pixels.
const WIDTH: u32 = 820;
const MARGIN: i32 = 16;
const ROW_HEIGHT: i32 = 46;
const BAR_LEFT: i32 = 190;
const BAR_HEIGHT: i32 = 16;
const BAR_WIDTH_MAX: f64 = 540.0;

const RATE_COLOR: RGBColor = RGBColor(37, 99, 175);
const LIMIT_COLOR: RGBColor = RGBColor(190, 190, 190);

/// Writes `rates.svg`, unless none of its bursts was measured.
pub(crate) fn write(directory: &Path, measurements: &[Measurement]) -> Result<()> {
    let find = |name| measurements.iter().find(|measurement| measurement.name == name);
    let rows: Vec<_> = BARS
        .into_iter()
        .filter_map(|(name, label)| Some((label, find(name)?)))
        .collect();
    if rows.is_empty() {
        return Ok(());
    }

    let path = directory.join("rates.svg");
    draw(&path, &rows).map_err(|error| anyhow!("drawing {}: {error}", path.display()))
}

fn draw(path: &Path, rows: &[(&str, &Measurement)]) -> Result<(), Box<dyn std::error::Error>> {
    let highest = rows
        .iter()
        .map(|(_, row)| row.rate().max(row.limit()))
        .fold(0.0, f64::max);
    let height = (rows.len() as u32 + 1) * ROW_HEIGHT.unsigned_abs();
    let font = ("sans-serif", 17).into_font();

    let area = SVGBackend::new(path, (WIDTH, height)).into_drawing_area();
    area.fill(&WHITE)?;
    let title = "Orders closed per second in a burst (blue), and the limit (grey)";
    area.draw(&Text::new(title, (BAR_LEFT, MARGIN), font.clone()))?;

    for (number, (label, row)) in (1..).zip(rows) {
        let top = number * ROW_HEIGHT;
        area.draw(&Text::new(*label, (MARGIN, top + BAR_HEIGHT / 2), font.clone()))?;

        for (value, top, color) in [
            (row.rate(), top, RATE_COLOR),
            (row.limit(), top + BAR_HEIGHT, LIMIT_COLOR),
        ] {
            let right = BAR_LEFT + (value / highest * BAR_WIDTH_MAX).ceil() as i32;
            area.draw(&Rectangle::new(
                [(BAR_LEFT, top), (right, top + BAR_HEIGHT)],
                color.filled(),
            ))?;
            area.draw(&Text::new(with_commas(value), (right + 6, top + 2), font.clone()))?;
        }
    }

    area.present()?;
    Ok(())
}
