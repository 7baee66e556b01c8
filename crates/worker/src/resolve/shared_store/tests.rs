//! Money that cannot be credited, and that the shop may have recorded itself.

use async_trait::async_trait;
use order::{OrderId, ReportedPayment};
use store::{Actor, CloseRequest, ClosedOrder, LoadedOrder, PaymentOutcome, StoreResult, TradeNote};
use trace::TraceParent;

use super::*;
use crate::fakes::{cny, id};

/// Order store with a fixed reply to `is_payment_recorded`.
struct Shop(Result<bool, StoreError>);

#[async_trait]
impl OrderStore for Shop {
    async fn is_payment_recorded(&self, _: &Payment) -> Result<bool, StoreError> {
        self.0.clone()
    }

    async fn record_unmatched_payments(&self, _: &[UnmatchedPayment]) -> Result<(), StoreError> {
        Ok(())
    }

    async fn load(&self, _: &[OrderId], _: Option<&str>) -> StoreResult<LoadedOrder> {
        unreachable!()
    }

    async fn settle(&self, _: &[CloseRequest], _: &Actor, _: Option<&TraceParent>) -> StoreResult<ClosedOrder> {
        unreachable!()
    }

    async fn pay(&self, _: &[Payment], _: &Actor, _: Option<&TraceParent>) -> StoreResult<PaymentOutcome> {
        unreachable!()
    }

    async fn record_trade_notes(&self, _: &[TradeNote]) -> Result<(), StoreError> {
        unreachable!()
    }
}

#[tokio::test]
async fn an_operator_decides_about_money_unless_the_shop_has_recorded_it_or_is_unavailable() {
    let (transaction_id, amount) = (Some("4200".to_owned()), Some(cny(1)));
    let unmatched = UnmatchedPayment {
        id: Some(id("1")),
        gateway: "wechat".to_owned(),
        trade_no: "842317".to_owned(),
        money: ReportedPayment { transaction_id, paid_at: None, amount, said: Vec::new() },
        problem: "too little".to_owned(),
        went_back: false,
    };
    for (reply, needs_operator) in [
        (Ok(true), Some(false)),
        (Ok(false), Some(true)),
        (Err(StoreError::Refused("a rule is broken".to_owned())), Some(true)),
        (Err(StoreError::Unavailable("no answer".to_owned())), None),
    ] {
        let store = SharedStore::new(Arc::new(Shop(reply.clone())));
        assert_eq!(store.record_unmatched(&unmatched).await.ok(), needs_operator, "{reply:?}");
    }
}
