//! The shop file of the demo: `examples/shops/mall.toml`, which describes mall's tables to Overdue, with shorter
//! timeouts.

use mall_sim::Timeouts;

use crate::customer_mix::LONG_TIMEOUT_S;

/// Time that customers have to pay. The shop has two, because the demo shows that a short timeout does not wait for a
/// long one.
pub(super) const TIMEOUTS: Timeouts = Timeouts {
    normal_s: 5,
    flash_sale_s: 2,
};

/// Prefix of the numbers of orders with the long timeout.
pub(super) const LONG_PREFIX: &str = "L";

/// Line of the file that the demo replaces.
const MINUTES: &str = "\nminutes = 120\n";

/// Returns the bundled shop file for mall, with its timeout replaced by those of the demo.
pub(super) fn text() -> String {
    let Timeouts { normal_s, flash_sale_s } = TIMEOUTS;

    // The value is an SQL expression in minutes. `order_type = 1` is a flash sale.
    let short_s = format!("if(order_type = 1, {flash_sale_s}, {normal_s})");
    let minutes = format!("if(order_sn like '{LONG_PREFIX}%', {LONG_TIMEOUT_S}, {short_s}) / 60e0");
    connector_mysql::MALL.replace(MINUTES, &format!("\nminutes = \"{minutes}\"\n"))
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use shop_file::ShopFile;

    use super::*;
    use crate::customer_mix::timeouts;

    #[test]
    fn only_the_timeout_differs_from_the_example_file() {
        let text = text();
        let changed: Vec<&str> = text
            .lines()
            .zip(connector_mysql::MALL.lines())
            .filter(|(ours, theirs)| ours != theirs)
            .map(|(ours, _)| ours)
            .collect();

        assert!(
            matches!(changed[..], [line] if line.starts_with("minutes = ")),
            "{changed:?}"
        );
        ShopFile::parse("mall.toml", &text).unwrap();
    }

    #[test]
    fn each_timeout_has_a_lane() {
        for seconds in [TIMEOUTS.normal_s, TIMEOUTS.flash_sale_s] {
            let timeout = Duration::from_secs(seconds.into());
            assert!(timeouts().iter().any(|lane| lane.ttl() == timeout), "{seconds} s");
        }
    }
}
