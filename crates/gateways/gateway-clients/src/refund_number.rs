//! Refund numbers. They are derived from the payment, so that a repeated request cannot refund twice.

use data_encoding::HEXLOWER;
use order::OrderId;

/// Prefix of all refund numbers.
const PREFIX: &str = "overdue-";

/// Maximum length of a refund number at WeChat Pay.
const LENGTH_MAX: usize = 64;

/// Number of bytes of the SHA-256 digest that a refund number contains.
const HASH_BYTES: usize = 20;

/// Returns the number of a payment's refund, which is the same for every attempt. It has at most 64 characters of
/// `A-Z a-z 0-9 _ - *`, which WeChat Pay allows. The number depends on the transaction ID too, because two shops may
/// share a merchant account and have equal order IDs.
#[must_use]
pub fn refund_no(order: &OrderId, gateway: &str, transaction_id: &str) -> String {
    // The separator must not occur in the order ID, so that different parts give different input. An ID may contain a
    // space, but no line break.
    let separator = if order.as_str().contains(' ') { '\n' } else { ' ' };
    hashed(&format!("{order}{separator}{gateway}{separator}{transaction_id}"))
}

/// Returns the legacy form of a refund number, which depends only on the order ID. Refunds that were requested before
/// schema 25 may have this form, so the worker also queries this number to avoid refunding twice.
#[must_use]
pub fn legacy_refund_no(order: &OrderId) -> String {
    let is_plain = order
        .as_str()
        .bytes()
        .all(|byte| byte.is_ascii_alphanumeric() || matches!(byte, b'_' | b'-'));
    if is_plain && PREFIX.len() + order.as_str().len() <= LENGTH_MAX {
        return format!("{PREFIX}{order}");
    }

    // `refund_no` hashes the string `order gateway transaction`, and an order ID with spaces could equal that string.
    // Such an ID therefore gets a line break, which no ID contains, so that the two hashes differ.
    let suffix = if order.as_str().contains(' ') { "\n" } else { "" };
    hashed(&format!("{order}{suffix}"))
}

/// Returns a refund number that contains a hash of the text. It also contains an asterisk, so that it never equals a
/// legacy number made from a plain order ID.
fn hashed(text: &str) -> String {
    let digest = ring::digest::digest(&ring::digest::SHA256, text.as_bytes());
    format!("{PREFIX}*{}", HEXLOWER.encode(&digest.as_ref()[..HASH_BYTES]))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn refund_numbers_are_unique_and_valid_at_all_gateways() {
        let ids = [
            "842317",
            "a.b",
            "a:b",
            "a_b",
            "a-b",
            &"9".repeat(64),
            &"9".repeat(57),
            &"9".repeat(56),
            "订单-1",
            "SO/2024/001",
            "a b",
            "842317 wechat",
            // Contains the marker of hashed numbers.
            "*a",
            // Equals the string that is hashed for a payment of the first order.
            "842317 wechat 4200",
        ];

        let mut numbers = BTreeSet::new();
        for id in ids {
            let order = OrderId::new(id).unwrap();
            numbers.insert(legacy_refund_no(&order));
            numbers.insert(refund_no(&order, "wechat", "4200"));
            numbers.insert(refund_no(&order, "http", "4200"));
        }

        assert_eq!(numbers.len(), 3 * ids.len(), "{numbers:?}");
        for number in &numbers {
            assert!(number.len() <= 64);
            assert!(number.bytes().all(|b| b.is_ascii_alphanumeric() || b"_-*".contains(&b)));
        }
        assert!(numbers.contains("overdue-842317"));
    }

    #[test]
    fn each_payment_of_an_order_has_a_different_refund_number() {
        let order = OrderId::new("842317").unwrap();

        assert_ne!(refund_no(&order, "wechat", "4200"), refund_no(&order, "wechat", "4201"));
    }

    #[test]
    fn legacy_refund_numbers_hash_order_ids_with_special_characters() {
        let number = |id| legacy_refund_no(&OrderId::new(id).unwrap());
        assert_eq!(number("a_b-1"), "overdue-a_b-1");
        assert!(number("a.b").starts_with("overdue-*"));
    }
}
