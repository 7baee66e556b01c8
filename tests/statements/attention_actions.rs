//! Every action that the list of problems offers for an entry succeeds.

use helpdesk::AttentionAction::{self, Accept, Assign, Check, Dismiss, Resolve, Retry, Return};
use helpdesk::{AttentionItem, Language, Locale};
use order::OrderId;
use shop::PaymentDecision;
use store::money::{OperatorReason, Refunds};
use tests::World;
use time::OffsetDateTime;

use crate::attention_list::{DRY_RUN, helpdesk};
use crate::rows::{arrange, insert_orders};

/// States of an order. `named` is paid with the entry's payment, and `missing` has no row.
const ORDERS: [&str; 6] = ["pending", "paid", "named", "closed", "cancelled", "missing"];

/// Entries by their difference from an unmatched payment with a wrong amount.
const VARIANTS: [(&str, &str); 13] = [
    ("plain", "attempts = 0"),
    ("joint", "trade_no = 'joint'"),
    ("incomplete", "transaction_id = null, amount_minor = null"),
    ("reduced", "went_back = true"),
    ("refunded", "went_back = true, amount_minor = 0"),
    ("unclear", "kind = 'disputed', cause = 'unclear_surplus'"),
    ("shared", "kind = 'shared'"),
    ("notice", "kind = 'notice'"),
    ("held", "kind = 'refund', obstacle = 'surplus_unverified'"),
    ("failed", "kind = 'refund', rejection = 'low_balance'"),
    ("final", "kind = 'refund', failure = 'final'"),
    ("expired", "kind = 'refund', rejection = 'period_over'"),
    ("newer", "cause = 'of_a_later_version'"),
];

/// Inserts each variant with each state of the order, and each reason with three kinds. IDs are `STATE-NAME`.
async fn insert_cases(world: &World) -> usize {
    let mut cases = Vec::new();
    for order in ORDERS {
        cases.extend(VARIANTS.map(|(name, change)| (format!("{order}-{name}"), change.to_owned())));
    }
    for code in OperatorReason::ALL.iter().map(|reason| reason.code()) {
        let hold = format!("kind = 'refund', obstacle = nullif('{code}', 'refund_failed')");
        cases.push((format!("pending-{code}"), format!("cause = '{code}'")));
        cases.push((
            format!("paid-{code}"),
            format!("kind = 'disputed', obstacle = '{code}'"),
        ));
        cases.push((format!("closed-{code}"), hold));
    }

    for order in ORDERS.into_iter().filter(|order| *order != "missing") {
        let ids = Vec::from_iter(
            cases
                .iter()
                .map(|(id, _)| id.as_str())
                .filter(|id| id.starts_with(order)),
        );
        insert_orders(world, &ids.join(" "), &order.replace("named", "paid"), "-1 minute").await;
    }
    insert_orders(world, "sibling", "paid", "-1 minute").await;

    let mut rows = "update orders set transaction_id = id where id like 'named-%';
                    insert into payments (order_id, gateway, trade_no) values ('sibling', 'alipay', 'joint')"
        .to_owned();
    for (id, change) in &cases {
        rows += &format!(
            "; insert into refunds (refund_no, order_id, trade_no, transaction_id, gateway, amount_minor, currency,
                                    kind, cause, reason, state)
               values ('{id}', '{id}', '{id}', '{id}', 'alipay', 1500, 'CNY',
                       'unmatched', 'wrong_amount', 'x', 'needs_person');
               update refunds set {change} where refund_no = '{id}'"
        );
    }
    arrange(world, &rows).await;
    cases.len()
}

/// Executes an action as the console and the commands do. Only `Resolve`, which is offered last, is not undone.
async fn execute(world: &World, refunds: &Refunds, number: &str, action: AttentionAction, is_remote: bool) {
    let id = OrderId::new(number).unwrap();
    let decision = PaymentDecision {
        payment: Some(number.to_owned()),
        reason: "test".to_owned(),
        operator: None,
    };

    let mut transaction = world.pool.begin().await.unwrap();
    let is_done = match action {
        Accept if is_remote => shop::keep_payment(&mut transaction, &id, &decision, None)
            .await
            .map(|_| true),
        Accept => shop::accept_or_keep(&mut transaction, &id, &decision, None)
            .await
            .map(|()| true),
        Return => shop::return_payment(&mut transaction, &id, &decision)
            .await
            .map(|()| true),
        Retry => Ok(refunds.retry(number).await.unwrap().is_some()),
        Resolve => Ok(refunds.entries().resolve(number, "test").await.unwrap()),
        // A check needs a shop and a worker, which `postgres_shops/statuses/entries.rs` has.
        Check => Ok(is_remote),
        Assign | Dismiss => Ok(false),
    };
    transaction.rollback().await.unwrap();
    assert!(matches!(is_done, Ok(true)), "{action:?} of {number}: {is_done:?}");

    if action == Retry {
        world
            .execute("update refunds set state = 'needs_person' where state = 'requested'")
            .await;
    }
}

/// Asserts that the texts are translated, and recommend nothing that the row or the deployment lacks.
fn assert_texts(item: &AttentionItem) {
    let [english, chinese] = Language::ALL.map(|language| {
        let locale = Locale::of_machine(language, OffsetDateTime::UNIX_EPOCH);
        assert!(!item.advice(&locale).is_empty(), "{:?}", item.order_id());
        item.summary(&locale) + &item.advice(&locale)
    });

    assert!(
        !chinese
            .replace("Overdue", "")
            .replace(&format!("{}、sibling", item.order_id().unwrap()), "")
            .contains(|c: char| c.is_ascii_lowercase()),
        "{chinese}"
    );
    for word in ["`", "shop file", "WeChat", "needs attention"] {
        let is_unknown_reason = item.record().unwrap().operator_reason().is_none();
        assert!(is_unknown_reason || !english.contains(word), "{english}");
    }
    for (word, action) in [
        ("accept ", Accept),
        ("retry", Retry),
        (" as resolved", Resolve),
        ("check it here", Check),
    ] {
        assert!(!english.contains(word) || item.actions().contains(&action), "{english}");
    }
}

async fn assert_offers(is_remote: bool, expected: &[(&str, &[AttentionAction])]) {
    let world = World::without_broker().await;
    let location = format!("delete from order_book; insert into order_book (is_elsewhere) values ({is_remote})");
    arrange(&world, &location).await;
    let count = insert_cases(&world).await;
    let helpdesk = helpdesk(&world);
    let refunds = Refunds::new(helpdesk.client.clone());

    arrange(&world, DRY_RUN).await;
    for item in helpdesk.attention(None, count).await.unwrap().items {
        assert_eq!(item.actions(), []);
        assert_texts(&item);
    }
    arrange(&world, "delete from watch_mode").await;

    for (id, actions) in expected {
        assert_eq!(helpdesk.attention_of(id).await.unwrap()[0].actions(), *actions, "{id}");
    }

    let items = helpdesk.attention(None, count).await.unwrap().items;
    assert_eq!(items.len(), count);
    for item in &items {
        assert_texts(item);
        assert!(!item.actions().is_empty());
        for action in item.actions() {
            execute(&world, &refunds, item.order_id().unwrap(), action, is_remote).await;
        }
    }
    world.close().await;
}

#[tokio::test]
async fn every_offer_succeeds_for_orders_in_the_database() {
    let expected: &[(&str, &[AttentionAction])] = &[
        ("pending-plain", &[Accept, Return, Resolve]),
        ("named-plain", &[Accept, Resolve]),
        ("named-unclear", &[Accept, Return, Resolve]),
        ("closed-plain", &[Return, Resolve]),
        ("paid-held", &[Accept, Return, Resolve]),
        ("closed-failed", &[Retry, Resolve]),
        ("closed-expired", &[Resolve]),
        ("closed-final", &[Resolve]),
    ];
    assert_offers(false, expected).await;
}

#[tokio::test]
async fn every_offer_succeeds_for_orders_at_the_shop() {
    let expected: &[(&str, &[AttentionAction])] = &[
        ("pending-plain", &[Accept, Return, Resolve]),
        ("pending-missed_by_shop", &[Check, Return]),
        ("pending-incomplete", &[Resolve]),
        ("named-plain", &[Check, Accept, Resolve]),
        ("cancelled-plain", &[Return, Resolve]),
    ];
    assert_offers(true, expected).await;
}
