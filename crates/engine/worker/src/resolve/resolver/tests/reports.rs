//! Metrics and warnings of the resolver.

use tracing::span::{Attributes, Id, Record};
use tracing::subscriber::NoSubscriber;
use tracing::{Dispatch, Event, Level, Metadata, Subscriber};

use super::*;

#[tokio::test]
async fn the_payment_of_a_pending_order_does_not_count_as_a_revival() {
    let store = FakeStore::with(&[("1", overdue_at_gateway())]);
    let gateways = gateways(FakeGateway::paid());

    settle(&store, &gateways, OrderSource::GatewayQueue, &["1"]).await;
    assert_eq!(store.status("1"), OrderStatus::Paid);
    assert_eq!(gateways.metrics().revived.get(), 0);
}

#[test]
fn many_orders_with_the_same_problem_cause_one_warning() {
    let resolver = resolver(&FakeStore::with(&[]), &Gateways::none(), OrderSource::GatewayQueue);
    let due = due(&["1", "2", "3"]);
    let closed = ClosedOrder {
        lateness: Duration::ZERO,
        without_stock: Some("tea".to_owned()),
    };

    assert_eq!(
        count_warnings(|| due.keys().for_each(|id| resolver.logger.warn_about_stock(id, &closed))),
        1,
        "without stock"
    );

    let mut batch = BatchProgress::new(&due);
    for id in due.keys() {
        batch.set_outcome(id.clone(), OrderOutcome::Retried(RetryReason::UserPaying));
    }
    assert_eq!(count_warnings(|| resolver.logger.log_outcomes(&batch)), 1, "retried");
}

fn count_warnings(work: impl FnOnce()) -> u32 {
    // With a single subscriber, `tracing` disables a log statement for all threads if another test reaches it first.
    let _second = Dispatch::new(NoSubscriber::default());
    let count = Arc::<AtomicU32>::default();
    tracing::subscriber::with_default(WarningCounter(Arc::clone(&count)), work);
    count.load(Ordering::Relaxed)
}

struct WarningCounter(Arc<AtomicU32>);

impl Subscriber for WarningCounter {
    fn enabled(&self, metadata: &Metadata<'_>) -> bool {
        *metadata.level() == Level::WARN
    }

    fn event(&self, _: &Event<'_>) {
        self.0.fetch_add(1, Ordering::Relaxed);
    }

    fn new_span(&self, _: &Attributes<'_>) -> Id {
        Id::from_u64(1)
    }

    fn record(&self, _: &Id, _: &Record<'_>) {}

    fn record_follows_from(&self, _: &Id, _: &Id) {}

    fn enter(&self, _: &Id) {}

    fn exit(&self, _: &Id) {}
}
