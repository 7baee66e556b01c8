//! The state of a batch between its rounds.

use order::{PaymentFacts, Receipt, Verdict};
use store::orders::TradeFinding;

use super::*;
use crate::call::failure_history::FailureHistory;
use crate::fakes::{deadline, due, id, now, payment_facts, receipt};
use crate::gateway::trade_response::{TradeQuery, payment_of};
use crate::resolve::plan::AfterClose;

/// Runs a test with a batch whose orders have all been taken out for a round.
fn in_round(test: impl FnOnce(&mut OrderProgress<'_>)) {
    let due = due(&[]);
    let gateways = Gateways::none();
    let start = FailureHistory::<OrderId>::default().start_call();
    test(&mut OrderProgress::new(&due, &gateways, Duration::from_mins(1), start));
}

fn response(order: &str, trade_no: &str) -> TradeResponse {
    let payment = PaymentFacts {
        trade_no: trade_no.to_owned(),
        ..payment_facts()
    };
    TradeResponse {
        observed: Default::default(),
        query: TradeQuery::new(id(order), deadline(), payment, now()),
        verdict: Verdict::Unpaid,
        exists: true,
    }
}

fn payment(order: &str, transaction_id: &str) -> Payment {
    payment_of(
        &id(order),
        "wechat",
        "first",
        Receipt {
            transaction_id: transaction_id.to_owned(),
            ..receipt()
        },
    )
}

#[test]
fn an_order_with_several_responses_is_loaded_once() {
    in_round(|progress| {
        progress.add_responses(vec![
            response("1", "first"),
            response("1", "second"),
            response("2", "first"),
        ]);
        assert_eq!(progress.batch.open, [id("1"), id("2")]);
    });
}

#[test]
fn a_rejected_payment_is_reported_with_its_own_transaction() {
    in_round(|progress| {
        let paid = [payment("1", "4201"), payment("2", "4202")];
        progress.apply_payment_reply(
            id("2"),
            ItemReply::Rejected("a rule is broken".to_owned()),
            &paid,
            now(),
        );

        let outcome = &progress.batch.result.outcomes[&id("2")];
        assert!(
            matches!(outcome, OrderOutcome::Parked { detail, .. } if detail.contains("4202")),
            "{outcome:?}"
        );
    });
}

#[test]
fn the_other_trades_of_an_order_wait_until_its_payment_is_recorded() {
    for (reply, reloads) in [
        (ItemReply::Done(PaymentOutcome::Paid), 1),
        (ItemReply::Locked("in use".to_owned()), 0),
    ] {
        in_round(|progress| {
            progress.responses.add(response("1", "first"));
            progress.responses.add(response("1", "second"));

            progress.apply_payment_reply(id("1"), reply, &[payment("1", "4200")], now());
            assert_eq!(progress.batch.open.len(), reloads);
        });
    }
}

#[test]
fn an_unrecorded_payment_ends_the_work_unless_a_second_one_is_left() {
    for outcome in [PaymentOutcome::Awaited, PaymentOutcome::Missed] {
        for (verdict, reloads) in [(Verdict::Unpaid, 0), (Verdict::Paid(receipt()), 1)] {
            in_round(|progress| {
                progress.responses.add(response("1", "first"));
                progress.responses.add(TradeResponse {
                    verdict,
                    ..response("1", "second")
                });

                progress.apply_payment_reply(id("1"), ItemReply::Done(outcome), &[payment("1", "4200")], now());

                assert_eq!(progress.batch.result.outcomes[&id("1")], OrderOutcome::Unrecorded);
                assert_eq!(progress.batch.open.len(), reloads);
            });
        }
    }
}

#[test]
fn a_later_round_replaces_an_outcome_unless_the_order_only_waits() {
    let parked = || OrderOutcome::Parked {
        reason: ParkReason::PaymentMismatch,
        detail: String::new(),
    };
    for (later, expected) in [(OrderOutcome::Unchanged, OrderOutcome::Paid), (parked(), parked())] {
        in_round(|progress| {
            progress.batch.set_outcome(id("1"), OrderOutcome::Paid);
            progress.finish_plan(Plan {
                outcomes: vec![(id("1"), later)],
                ..Plan::default()
            });

            assert_eq!(progress.batch.result.outcomes[&id("1")], expected);
        });
    }
}

#[test]
fn the_notes_of_a_close_are_recorded_only_if_it_has_succeeded() {
    in_round(|progress| {
        let note = |order| response(order, "first").note_finding(TradeFinding::Gone);
        let after_close = |order| AfterClose {
            id: id(order),
            notes: vec![note(order)],
            recheck: None,
        };

        progress.batch.set_outcome(id("closed"), OrderOutcome::Closed);
        progress.batch.set_outcome(id("unchanged"), OrderOutcome::Unchanged);
        let after_close = ["closed", "unchanged", "open"].map(after_close).into();

        let notes = progress.finish_plan(Plan {
            after_close,
            ..Plan::default()
        });
        assert_eq!(notes, [note("closed")]);
    });
}
