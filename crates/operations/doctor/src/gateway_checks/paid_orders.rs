//! Looks up a shop's recent paid orders at their gateways. That tests account, `trades`, `amount_minor` and `currency`
//! together, against payments that have really happened.

use std::collections::HashMap;

use connector::{Connector, ConnectorError, Lookup, Profile};
use dry_run::{PaymentLookup, PaymentTally};
use order::{Money, OrderId};
use shop_types::{GatewayName, Provider, ShopOrder, Trade};
use support::boxed;
use support::finding::{Code, Evidence, Finding};
use support::plural::{counted_as, plural};

use super::accounts::Accounts;

/// Size of the sample. The queries run one at a time, so that they leave the rate limit to the shop.
pub(super) const ORDERS_MAX: usize = 50;

/// Number of failed lookups after which the others are skipped, because each may wait for a timeout.
pub(super) const ERRORS_MAX: usize = 3;

/// Checks a sample of paid orders against their payments. `command` is the CLI command that the advice suggests running
/// again.
#[boxed]
pub async fn verify_paid_orders(
    shop: &dyn Connector,
    accounts: &Accounts,
    command: &str,
) -> Result<Evidence, ConnectorError> {
    let profile = shop.profile();
    let mut evidence = Evidence {
        not_verified: unqueried_payments_finding(profile, accounts, command)
            .into_iter()
            .collect(),
        ..Evidence::default()
    };
    if !profile.has_trades || accounts.gateways().is_empty() {
        return Ok(evidence);
    }

    let ids = shop.newest_paid(ORDERS_MAX).await?;
    let (_, orders) = shop.load(&ids).await?;

    let mut sample = Sample {
        profile,
        accounts,
        orders: &orders,
        matches: 0,
        mismatches: Vec::new(),
        misplaced: Vec::new(),
    };
    let mut tally = PaymentTally {
        has_shop_file: true,
        ..PaymentTally::default()
    };
    let mut errors = Vec::new();

    for id in &ids {
        match sample.look_up(id).await {
            Ok(lookup) => tally.add(id.as_str(), lookup),
            Err(error) => errors.push(format!("order {id}: {error}")),
        }
        if errors.len() == ERRORS_MAX {
            break;
        }
    }

    evidence.merge(tally.evidence(&accounts.gateways(), command));
    evidence.merge(sample.amounts());
    evidence.failed.extend(sample.misplaced_finding());

    if let Some(error) = errors.first() {
        let problem = format!("some could not be looked up, such as {error}");
        let finding = Finding::new(
            Code::PaymentLookupFailed,
            "paid orders",
            problem,
            format!("fix that, then run {command}"),
        );

        if errors.len() == ERRORS_MAX {
            evidence.failed.push(finding);
        } else {
            evidence.not_verified.push(finding);
        }
    }

    Ok(evidence)
}

/// Describes the payments that Overdue does not query with this setup.
fn unqueried_payments_finding(profile: &Profile, accounts: &Accounts, command: &str) -> Option<Finding> {
    const RISK: &str = "an order whose payment notification is lost would close";

    let (problem, fix) = if !profile.has_trades {
        (
            format!("the file has no `trades`, so {RISK}"),
            "add the key, and configure the gateway",
        )
    } else if !profile.unqueried_gateways.is_empty() {
        let problem = format!(
            "not queried at {}; if that is a real gateway, {RISK}",
            profile.unqueried_gateways.join(", ")
        );
        (
            problem,
            "remove real gateways from `unqueried_gateways`, and configure them",
        )
    } else if accounts.gateways().is_empty() {
        ("no gateway can be queried".to_owned(), "configure the gateway")
    } else {
        return None;
    };

    Some(Finding::new(
        Code::GatewayNotQueried,
        "payments and amounts",
        problem,
        format!("{fix} (docs/guides/gateway.md), then run {command}"),
    ))
}

/// Recent paid orders, and the results of comparing their amounts with the payments so far.
struct Sample<'a> {
    profile: &'a Profile,
    accounts: &'a Accounts,
    /// The sampled orders, and those that share their trades.
    orders: &'a HashMap<OrderId, Lookup>,
    /// Number of payments with the expected amount.
    matches: usize,
    /// Descriptions of the other payments.
    mismatches: Vec<String>,
    /// Descriptions of the payments at accounts that a worker would not query for their orders.
    misplaced: Vec<String>,
}

impl Sample<'_> {
    /// Finds the payment of an order, and records whether its amount matches.
    async fn look_up(&mut self, id: &OrderId) -> Result<PaymentLookup, String> {
        let order = match self.orders.get(id) {
            Some(Ok(order)) => order,
            Some(Err(error)) => return Err(error.to_string()),
            None => return Ok(PaymentLookup::Exempt),
        };

        for trade in order.trades() {
            if !self.profile.queries(trade) {
                continue;
            }
            let Some(payment) = self.accounts.payment(&trade.gateway, &trade.trade_no).await? else {
                continue;
            };
            let expected = self.expected_amount(order, trade);

            match (payment.discrepancy, payment.amount) {
                (Some(discrepancy), _) => self.mismatches.push(format!("order {id}: {discrepancy}")),
                (None, Some(paid)) if paid == expected => self.matches += 1,
                (None, paid) => {
                    let paid = paid.map_or_else(|| "no amount".to_owned(), |paid| paid.readable());
                    self.mismatches.push(format!(
                        "order {id}: {} in the file, {paid} at {}",
                        expected.readable(),
                        trade.gateway
                    ));
                }
            }

            return Ok(PaymentLookup::Found(trade.gateway.clone()));
        }

        let lookup = PaymentLookup::without_payment(order, self.profile);
        if matches!(lookup, PaymentLookup::Missing(_)) {
            let found = self.find_elsewhere(order).await;
            self.misplaced.extend(found.map(|place| format!("order {id}, {place}")));
        }
        Ok(lookup)
    }

    /// Describes a payment of the order's amount at an account that its trades do not name.
    async fn find_elsewhere(&self, order: &ShopOrder) -> Option<String> {
        for trade @ Trade { gateway, trade_no } in order.trades() {
            let with_number = order.trades().filter(|other| other.trade_no == *trade_no);
            let queried: Vec<_> = with_number.map(|other| other.gateway.as_str()).collect();
            let expected = self.expected_amount(order, trade);

            for (account, payment) in self.accounts.payments_elsewhere(trade_no, &queried).await {
                if payment.amount.as_ref() == Some(&expected) {
                    return Some(format!(
                        "whose trade {trade_no} is paid at {account} instead of {gateway}"
                    ));
                }
            }
        }
        None
    }

    /// Returns a failure if any payment is at another account, because every such order can close although it is paid.
    fn misplaced_finding(&self) -> Option<Finding> {
        let example = self.misplaced.first()?;
        let count = counted_as(self.misplaced.len(), "is paid", "are paid");

        Some(Finding::new(
            Code::AccountMismatch,
            "paid orders",
            format!("{count} at an account that no worker would query, such as {example}"),
            "make `trades` in the shop file name the account of each trade. A previous account gets no new trades: if \
             customers still pay there, make it a named account (docs/guides/accounts.md)",
        ))
    }

    /// Returns the sum of all orders of a trade.
    fn expected_amount(&self, order: &ShopOrder, trade: &Trade) -> Money {
        let shares = self.orders.values().filter_map(|other| match other {
            Ok(other) if other.trades().any(|other| other == trade) => Some(other.amount.minor),
            _ => None,
        });

        Money {
            minor: shares.fold(0, i64::saturating_add),
            currency: order.amount.currency.clone(),
        }
    }

    /// Returns the evidence about the amounts. A single mismatch is a failure, because a price before discounts is
    /// wrong only for the orders with a discount.
    fn amounts(&self) -> Evidence {
        let mut evidence = Evidence::default();
        let wrong = self.mismatches.len();
        let all = wrong + self.matches;

        if let Some(example) = self.mismatches.first() {
            let problem = format!(
                "{wrong} of {all} {} order, such as {example}",
                plural(wrong, "does not fit its", "do not fit their")
            );
            let mut advice = "in the shop file, `amount_minor` and `currency` must be what the gateway charges, after \
                              discounts, and `trades` must return all orders of a trade"
                .to_owned();
            for gateway in self.accounts.gateways() {
                if GatewayName(&gateway).provider() == Some(Provider::Wechat) {
                    advice += &GatewayName(&gateway)
                        .with_own_variables("; OVERDUE_WECHAT_APPID must list all application IDs of the shop");
                }
            }

            evidence
                .failed
                .push(Finding::new(Code::PaymentMismatch, "payments", problem, advice));
        } else if all > 0 {
            evidence.verified.push(format!(
                "`amount_minor` and `currency` equal the payments that were found ({all})"
            ));
        }

        evidence
    }
}
