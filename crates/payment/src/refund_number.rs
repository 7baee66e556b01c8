//! Numbers of refunds, which follow from their payments, so that a repeated request refunds nothing more.

use data_encoding::HEXLOWER;
use order::OrderId;

/// Prefix of all refund numbers.
const PREFIX: &str = "overdue-";

/// Returns the number of a payment's refund, which is the same for every attempt. It has at most 64 characters of `A-Z
/// a-z 0-9 _ - *`, which WeChat Pay allows. The number depends on the transaction ID too, because two shops may share a
/// merchant account and have equal order IDs.
#[must_use]
pub fn refund_no(order: &OrderId, gateway: &str, transaction_id: &str) -> String {
    // The separator must not occur in the order ID, so that different parts give different texts. An ID may contain a
    // space, but no line break.
    let between = if order.as_str().contains(' ') { '\n' } else { ' ' };
    hashed(&format!("{order}{between}{gateway}{between}{transaction_id}"))
}

/// Returns the second form of a refund number, which depends on the order ID alone. Refunds that were requested before
/// schema 25 may have this form, so the worker also queries this number to avoid refunding twice.
#[must_use]
pub fn earlier_refund_no(order: &OrderId) -> String {
    let plain = order
        .as_str()
        .bytes()
        .all(|byte| byte.is_ascii_alphanumeric() || matches!(byte, b'_' | b'-'));
    if plain && PREFIX.len() + order.as_str().len() <= 64 {
        return format!("{PREFIX}{order}");
    }
    // `refund_no` hashes the text `order gateway transaction`, and an order ID with spaces could equal such a text.
    // Such an ID therefore gets a line break, which no ID contains, so that the two hashes differ.
    let end = if order.as_str().contains(' ') { "\n" } else { "" };
    hashed(&format!("{order}{end}"))
}

/// Returns a refund number that contains a hash of the text. It also contains an asterisk, so that it never equals a
/// number that `earlier_refund_no` makes from a plain order ID.
fn hashed(text: &str) -> String {
    let digest = ring::digest::digest(&ring::digest::SHA256, text.as_bytes());
    format!("{PREFIX}*{}", HEXLOWER.encode(&digest.as_ref()[..20]))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn a_refund_number_is_that_of_its_payment_and_fits_everywhere() {
        let long = "9".repeat(64);
        let ids = [
            "842317",
            "a.b",
            "a:b",
            "a_b",
            "a-b",
            &long,
            &"9".repeat(57),
            &"9".repeat(56),
        ];
        // The last text equals a payment's number of the first order before hashing; another one contains the asterisk.
        let more = [
            "订单-1",
            "SO/2024/001",
            "a b",
            "842317 wechat",
            "*a",
            "842317 wechat 4200",
        ];
        let ids = [&ids[..], &more].concat();
        let orders: Vec<OrderId> = ids.iter().map(|id| OrderId::new(id).unwrap()).collect();
        let by_payment = |order, gateway| refund_no(order, gateway, "4200");
        let numbers: BTreeSet<String> = (orders.iter())
            .flat_map(|order| {
                [
                    earlier_refund_no(order),
                    by_payment(order, "wechat"),
                    by_payment(order, "http"),
                ]
            })
            .collect();
        assert_eq!(numbers.len(), 3 * ids.len(), "{numbers:?}");
        for number in &numbers {
            assert!(number.len() <= 64 && number.bytes().all(|b| b.is_ascii_alphanumeric() || b"_-*".contains(&b)));
        }
        assert!(numbers.contains("overdue-842317"));
        assert_ne!(
            refund_no(&orders[0], "wechat", "4200"),
            refund_no(&orders[0], "wechat", "4201")
        );
    }

    #[test]
    fn the_earlier_refund_number_contains_a_plain_order_id_and_no_other() {
        let number = |id| earlier_refund_no(&OrderId::new(id).unwrap());
        assert_eq!(number("a_b-1"), "overdue-a_b-1");
        assert!(number("a.b").starts_with("overdue-*"));
    }
}
