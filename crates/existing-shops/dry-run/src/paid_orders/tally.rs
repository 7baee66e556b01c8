//! Counts paid orders with and without a payment at their gateway, and decides how many are too many.

use std::collections::BTreeMap;

use connector::Profile;
use serde::Serialize;
use shop_types::ShopOrder;
use support::finding::{Code, Evidence, Finding};
use support::plural::{counted, counted_as, plural};

/// Orders without a payment that are tolerated, because operators mark some as paid by hand. Both limits must be
/// exceeded. The alert `OverduePaidOrdersWithoutPayment` has the same values.
const MISSING_MAX: u32 = 2;
const MISSING_RATIO_MAX: f64 = 0.05;

/// Share of paid orders without any trade that wallets and cash can plausibly explain.
const WITHOUT_TRADE_RATIO_MAX: f64 = 0.5;

const MANUAL: &str = "docs/operations/safeguards.md#paid-orders-without-a-payment";

/// Result of looking for the payment of one paid order.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum PaymentLookup {
    /// This gateway has the payment.
    Found(String),
    /// None of these gateways has it. The value is a trade number that was queried there.
    Missing(BTreeMap<String, String>),
    /// The shop file returns no trade for the order.
    NoTrade,
    /// No payment is expected: the order is free, or has a trade at an unqueried gateway such as a wallet.
    Exempt,
    /// The gateways have not responded about all of its trades.
    Unanswered,
}

/// Paid orders by the result of their lookup.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct PaymentTally {
    /// Orders without a payment among those that were queried, by gateway.
    pub gateways: BTreeMap<String, Share>,
    /// Orders without a trade among all that are neither exempt nor unanswered.
    pub without_trade: Share,
    /// Number of orders for which no payment is expected.
    pub exempt: u32,
    /// Number of orders without a response from their gateway.
    pub unanswered: u32,
    /// True if the orders were read through a shop file, to which the advice may then refer.
    #[serde(skip)]
    pub has_shop_file: bool,
}

/// Part of a set of paid orders that has no payment.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct Share {
    /// Number of paid orders.
    pub orders: u32,
    /// Number of those without a payment.
    pub missing: u32,
    /// Description of one of them.
    pub example: Option<String>,
}

impl PaymentLookup {
    /// Classifies an order of a shop file for which no gateway has a payment.
    #[must_use]
    pub fn without_payment(order: &ShopOrder, profile: &Profile) -> Self {
        let is_internal = order
            .trades()
            .any(|trade| profile.unqueried_gateways.contains(&trade.gateway));

        if is_internal || order.amount.minor == 0 {
            Self::Exempt
        } else if order.attempts.is_empty() {
            Self::NoTrade
        } else {
            Self::Missing(
                order
                    .trades()
                    .map(|trade| (trade.gateway.clone(), trade.trade_no.clone()))
                    .collect(),
            )
        }
    }
}

impl PaymentTally {
    /// Counts an order.
    pub fn add(&mut self, id: &str, lookup: PaymentLookup) {
        match lookup {
            PaymentLookup::Exempt => self.exempt += 1,
            PaymentLookup::Unanswered => self.unanswered += 1,
            PaymentLookup::NoTrade => self.without_trade.add_missing(format!("order {id}")),
            // An order with a trade only adds to the total of `without_trade`, not to its missing orders.
            PaymentLookup::Found(gateway) => {
                self.without_trade.orders += 1;
                self.gateways.entry(gateway).or_default().orders += 1;
            }
            PaymentLookup::Missing(trades) => {
                self.without_trade.orders += 1;
                for (gateway, trade_no) in trades {
                    self.gateways
                        .entry(gateway)
                        .or_default()
                        .add_missing(format!("order {id} with trade {trade_no}"));
                }
            }
        }
    }

    /// Returns the conclusions. `expected` names gateways that need a paid order to count as verified, and `command`
    /// repeats the test.
    #[must_use]
    pub fn evidence(&self, expected: &[String], command: &str) -> Evidence {
        let mut evidence = Evidence::default();
        let has_found_any = self.gateways.values().any(|share| share.missing < share.orders);

        for (gateway, share @ Share { orders, missing, .. }) in &self.gateways {
            let has_failed = share.exceeds(MISSING_RATIO_MAX) || !has_found_any;
            let finding = share.finding(
                Code::PaymentNotFound,
                format!("payment gateway {gateway}"),
                "has no payment",
                &self.missing_payment_advice(),
            );

            if has_failed {
                evidence.failed.extend(finding);
                continue;
            }

            evidence.not_verified.extend(finding);
            if missing < orders {
                evidence.verified.push(format!(
                    "{gateway} has the payments of {} of {}",
                    orders - missing,
                    counted(orders, "paid order")
                ));
            }
        }

        let advice = format!(
            "find out how that order was paid, and make `trades` in the shop file return its payment; list wallets \
             and cash in `unqueried_gateways` ({MANUAL})"
        );
        let finding = self.without_trade.finding(
            Code::PaidOrdersWithoutTrade,
            "`trades`".to_owned(),
            "returns nothing",
            &advice,
        );
        if self.without_trade.exceeds(WITHOUT_TRADE_RATIO_MAX) {
            evidence.failed.extend(finding);
        } else {
            evidence.not_verified.extend(finding);
        }

        evidence.not_verified.extend(self.gaps(expected, command));
        evidence
    }

    /// Returns a finding for each gateway that lacks any payment, however few.
    pub(super) fn missing_payments(&self) -> Vec<Finding> {
        let finding = |(gateway, share): (&String, &Share)| {
            let (orders, example) = (counted(share.missing, "paid order"), share.example.as_ref()?);

            Some(Finding::new(
                Code::PaymentNotFound,
                format!("payment gateway {gateway}"),
                format!("has no payment for {orders} of the dry run, such as {example}"),
                self.missing_payment_advice(),
            ))
        };

        self.gateways.iter().filter_map(finding).collect()
    }

    fn missing_payment_advice(&self) -> String {
        let (numbers, statuses) = if self.has_shop_file {
            (
                "`trades` in the shop file",
                "`paid` and `unqueried_gateways` in the shop file",
            )
        } else {
            (
                "the trade numbers that the shop gives Overdue",
                "why the shop counts the order as paid",
            )
        };

        format!(
            "Overdue may close paid orders if it cannot find their payments. A likely cause is another merchant \
             account, which needs a name of its own (docs/guides/accounts.md). Look that order up in the gateway's \
             back office. If it has another number there, correct {numbers}. If no account has it, check {statuses} \
             ({MANUAL})"
        )
    }

    /// Describes the orders and gateways about which nothing is known.
    fn gaps(&self, expected: &[String], command: &str) -> Vec<Finding> {
        let mut gaps = Vec::new();

        if self.unanswered > 0 {
            let problem = format!(
                "{} not looked up under {} current trade numbers",
                counted_as(self.unanswered, "was", "were"),
                plural(self.unanswered, "its", "their")
            );
            let advice = if self.has_shop_file {
                "overdue shop check FILE".to_owned()
            } else {
                format!("run {command} again later")
            };
            gaps.push(Finding::new(
                Code::PaymentLookupFailed,
                "other paid orders",
                problem,
                advice,
            ));
        }

        if self.exempt > 0 {
            let problem = format!(
                "{} a trade in `unqueried_gateways`",
                counted_as(self.exempt, "is free, or has", "are free, or have")
            );
            let advice = format!("if customers paid them at a gateway, correct the shop file, then run {command}");
            gaps.push(Finding::new(Code::PaymentsExempt, "other paid orders", problem, advice));
        }

        for gateway in expected.iter().filter(|gateway| !self.gateways.contains_key(*gateway)) {
            let object = format!("account, trade numbers and amounts at {gateway}");
            let advice = format!("pay an order there, then run {command}");
            gaps.push(Finding::new(
                Code::AccountUnverified,
                object,
                "no paid order was looked up",
                advice,
            ));
        }
        gaps
    }
}

impl Share {
    /// Returns the share of orders without a payment, from 0 to 1.
    #[must_use]
    pub fn ratio(&self) -> f64 {
        f64::from(self.missing) / f64::from(self.orders.max(1))
    }

    fn exceeds(&self, ratio_max: f64) -> bool {
        self.missing > MISSING_MAX && self.ratio() > ratio_max
    }

    fn add_missing(&mut self, example: String) {
        self.orders += 1;
        self.missing += 1;
        self.example.get_or_insert(example);
    }

    /// Describes the orders without a payment, or returns `None` if there are none.
    fn finding(&self, code: Code, object: String, verb: &str, advice: &str) -> Option<Finding> {
        let example = self.example.as_ref()?;
        let Self { orders, missing, .. } = self;

        let problem = format!(
            "{verb} for {missing} of {}, such as {example}",
            counted(orders, "paid order")
        );
        Some(Finding::new(code, object, problem, advice))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn found(count: usize) -> Vec<PaymentLookup> {
        vec![PaymentLookup::Found("wechat".to_owned()); count]
    }

    fn missing(count: usize, gateway: &str) -> Vec<PaymentLookup> {
        vec![PaymentLookup::Missing([(gateway.to_owned(), "T1".to_owned())].into()); count]
    }

    /// Returns the kind of each conclusion that these lookups lead to. `open` means not verified.
    fn verdicts(lookups: &[Vec<PaymentLookup>]) -> Vec<&'static str> {
        let mut tally = PaymentTally::default();
        lookups.concat().into_iter().for_each(|lookup| tally.add("1", lookup));

        let Evidence {
            verified,
            failed,
            not_verified,
        } = tally.evidence(&["wechat".to_owned()], "the check");
        [
            ["verified"].repeat(verified.len()),
            ["failed"].repeat(failed.len()),
            ["open"].repeat(not_verified.len()),
        ]
        .concat()
    }

    #[test]
    fn a_few_missing_payments_are_named_without_failing() {
        assert_eq!(verdicts(&[found(20)]), ["verified"]);
        assert_eq!(
            verdicts(&[found(20), vec![PaymentLookup::Unanswered]]),
            ["verified", "open"]
        );
        assert_eq!(verdicts(&[found(10), missing(2, "wechat")]), ["verified", "open"]);
        assert_eq!(verdicts(&[found(190), missing(10, "wechat")]), ["verified", "open"]);
    }

    #[test]
    fn many_missing_payments_fail_although_some_are_found() {
        assert_eq!(verdicts(&[found(1), missing(12, "wechat")]), ["failed"]);
        assert_eq!(verdicts(&[found(189), missing(11, "wechat")]), ["failed"]);
        assert_eq!(verdicts(&[found(197), missing(3, "alipay")]), ["verified", "failed"]);
    }

    #[test]
    fn nothing_is_verified_without_a_found_payment() {
        assert_eq!(verdicts(&[]), ["open"]);
        assert_eq!(verdicts(&[vec![PaymentLookup::Exempt; 9]]), ["open", "open"]);
        assert_eq!(verdicts(&[missing(1, "wechat")]), ["failed"]);
    }

    #[test]
    fn orders_without_a_trade_fail_only_as_a_majority() {
        assert_eq!(
            verdicts(&[found(5), vec![PaymentLookup::NoTrade; 5]]),
            ["verified", "open"]
        );
        assert_eq!(
            verdicts(&[found(4), vec![PaymentLookup::NoTrade; 5]]),
            ["verified", "failed"]
        );
    }

    #[test]
    fn advice_names_the_shop_file_only_if_there_is_one() {
        for has_shop_file in [false, true] {
            let mut tally = PaymentTally {
                has_shop_file,
                ..PaymentTally::default()
            };
            tally.add("1", missing(1, "alipay").remove(0));
            tally.add("2", PaymentLookup::Unanswered);

            let text = format!("{:?}", tally.evidence(&[], "the check"));

            assert!(
                text.contains("1 of 1 paid order,") && text.contains("1 was not"),
                "{text}"
            );
            assert_eq!(text.contains("shop file"), has_shop_file, "{text}");
            assert_eq!(text.contains("shop check"), has_shop_file, "{text}");
        }
    }
}
