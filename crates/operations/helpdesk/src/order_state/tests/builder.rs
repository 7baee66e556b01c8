//! Builds the facts about an order at each location.

use order::{Deadline, OrderId};
use shop_types::{ShopOrder, ShopStatus};
use store::money::CurrentOutcome;
use time::{Duration, OffsetDateTime};

use crate::order_state::facts::{
    Context, EntryRow, LogRow, Obstacles, OrderFacts, OrderRow, OrderTrade, PaymentRow, ShopReading, money,
};

#[derive(Debug, Clone, Copy, PartialEq, Eq, strum::VariantArray)]
pub(super) enum Location {
    Tables,
    Views,
    ShopFile,
    Service,
}

/// Returns a time after 15:00. The present is 15:20.
pub(super) fn minute(minute: i64) -> OffsetDateTime {
    OffsetDateTime::UNIX_EPOCH + Duration::days(20_000) + Duration::minutes(15 * 60 + minute)
}

impl Location {
    pub(super) fn is_remote(self) -> bool {
        matches!(self, Self::ShopFile | Self::Service)
    }

    /// Returns an order of 19.99 CNY that was created at 15:00, and is due at this minute.
    pub(super) fn order(self, status: ShopStatus, due: i64) -> OrderFacts {
        let amount = money(Some(1999), Some("CNY")).unwrap();
        let reported = ShopOrder {
            status,
            created_at: Some(minute(0)),
            ..ShopOrder::pending(OrderId::new("1").unwrap(), Deadline::at(minute(due)), amount)
        };

        OrderFacts {
            group: store::money::group::Group::default(),
            context: Context {
                now: minute(20),
                is_remote: self.is_remote(),
                has_shop_file: self == Self::ShopFile,
                is_dry_run: false,
                paused_since: None,
                is_deadline_writable: self != Self::Views,
                has_gateways: true,
                payment_found_for: None,
                dry_run_problem: None,
            },
            stored: Some(OrderRow {
                is_watched: false,
                status: status.as_str().to_owned(),
                amount_minor: Some(1999),
                currency: Some("CNY".to_owned()),
                deadline: minute(due),
                created_at: Some(minute(0)),
                paid_at: None,
                closed_at: (status == ShopStatus::Closed).then(|| minute(due)),
                transaction_id: None,
                read_at: None,
            }),
            shop: if self.is_remote() {
                ShopReading::Found(Box::new(reported))
            } else {
                ShopReading::Local
            },
            trades: vec![OrderTrade {
                gateway: "alipay".to_owned(),
                trade_no: "T".to_owned(),
                is_open: true,
                ..OrderTrade::default()
            }],
            payments: Vec::new(),
            entries: Vec::new(),
            log: Vec::new(),
            obstacles: Obstacles::default(),
        }
    }

    pub(super) fn no_order(self) -> OrderFacts {
        OrderFacts {
            stored: None,
            shop: if self.is_remote() {
                ShopReading::Missing
            } else {
                ShopReading::Local
            },
            ..self.order(ShopStatus::Pending, 30)
        }
    }
}

impl OrderFacts {
    pub(super) fn with(mut self, change: impl FnOnce(&mut Self)) -> Self {
        change(&mut self);
        self
    }

    /// Adds a payment of 15:01, with the refund or entry that its outcome implies.
    pub(super) fn paid(mut self, outcome: CurrentOutcome, reason: &str) -> Self {
        self.payments.push(PaymentRow {
            gateway: "alipay".to_owned(),
            trade_no: "T".to_owned(),
            transaction_id: Some(reason.to_owned()),
            amount_minor: Some(if reason == "wrong_amount" { 1500 } else { 1999 }),
            currency: Some("CNY".to_owned()),
            paid_at: Some(minute(1)),
            known_at: minute(2),
            is_recovered: false,
            returned_minor: 0,
            outcome,
            reason: Some(reason.to_owned()),
            is_watched: self.context.is_dry_run,
            went_back: false,
            is_joint: false,
        });

        match outcome {
            CurrentOutcome::Operator | CurrentOutcome::Refunding | CurrentOutcome::Refunded => {
                self.entry(outcome, reason)
            }
            _ => self,
        }
    }

    /// Adds a payment whose entry Alice has ended.
    pub(super) fn decided(self, resolution: &str) -> Self {
        let (outcome, reason) = (CurrentOutcome::LeftToShop, "left_by_operator");

        self.paid(outcome, reason).entry(outcome, reason).with(|facts| {
            let entry = facts.entries.last_mut().unwrap();
            entry.resolution = Some(resolution.to_owned());
            entry.ended_at = Some(minute(12));
            entry.operator = Some("alice".to_owned());
            entry.note = Some("agreed by phone".to_owned());
        })
    }

    pub(super) fn entry(mut self, outcome: CurrentOutcome, cause: &str) -> Self {
        self.entries.push(EntryRow {
            refund_no: "R".to_owned(),
            order_id: "1".to_owned(),
            gateway: "alipay".to_owned(),
            trade_no: "T".to_owned(),
            transaction_id: self.payments.last().and_then(|payment| payment.transaction_id.clone()),
            amount_minor: Some(1999),
            currency: Some("CNY".to_owned()),
            is_refund: matches!(outcome, CurrentOutcome::Refunding | CurrentOutcome::Refunded),
            is_open: outcome == CurrentOutcome::Operator,
            is_accepted: false,
            cause: cause.to_owned(),
            resolution: None,
            created_at: minute(11),
            ended_at: (outcome == CurrentOutcome::Refunded).then(|| minute(12)),
            resumed_at: None,
            operator: None,
            note: None,
            stored_text: None,
        });
        self
    }

    /// Adds a log row of 15:05 for a change of the pending order.
    pub(super) fn logged(mut self, status: &str, actor: &str) -> Self {
        self.log.push(LogRow {
            at: minute(5),
            from_status: Some("pending".to_owned()),
            to_status: status.to_owned(),
            is_close_request: false,
            actor: actor.to_owned(),
            operator: None,
            note: None,
            stored_text: None,
        });
        self
    }
}
