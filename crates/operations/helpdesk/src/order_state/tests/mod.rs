//! Tests of every state at every order location, in both languages.

mod builder;
mod cases;

use std::collections::BTreeSet;

use jiff::tz::TimeZone;
use shop_types::ShopStatus::{Paid, Pending};
use strum::VariantArray;

use self::builder::{Location, minute};
use super::facts::OrderTrade;
use super::payment::Fate;
use super::situation::{Delay, Phase};
use super::state::OrderState;
use super::step::Step;
use super::story::{Event, Remark, StoryLine};
use crate::Language;
use crate::locale::Locale;

fn locale(language: Language) -> Locale {
    Locale {
        zone: TimeZone::UTC,
        ..Locale::of_machine(language, minute(20))
    }
}

/// Fails if a text has English words other than names and commands.
fn assert_chinese(text: &str) {
    let prose: String = text.split('`').step_by(2).collect();
    let mut words = prose.split(|c: char| !c.is_ascii_alphabetic());

    assert!(!text.is_ascii(), "{text}");
    assert!(
        words.all(|word| ["", "Overdue", "CNY", "ID", "worker"].contains(&word)),
        "{text}"
    );
}

#[test]
fn every_situation_has_its_sentence_and_step_at_every_location() {
    for &location in Location::VARIANTS {
        let mut unreached: BTreeSet<&str> = Fate::VARIANTS.iter().map(Into::into).collect();
        unreached.extend(Delay::VARIANTS.iter().map(<&str>::from));
        unreached.extend(Phase::VARIANTS.iter().map(<&str>::from));
        let mut unused_steps = Step::VARIANTS.to_vec();

        for (facts, code, step, words) in cases::all(location) {
            let state = OrderState::of(&facts);
            let headline = state.headline(&locale(Language::English));

            assert_eq!(
                (state.situation.code(), state.step),
                (code, step),
                "{location:?}: {headline}"
            );
            assert!(headline.contains(words) && !headline.contains(". "), "{headline}");
            assert_eq!(headline.contains("unpaid"), code == "ended_unpaid", "{headline}");
            assert_eq!(state.refunded().is_empty(), !code.starts_with("refunded"), "{headline}");
            assert_chinese(&state.headline(&locale(Language::Chinese)));
            assert_chinese(step.text(Language::Chinese));

            unreached.remove(code);
            unused_steps.retain(|unused| *unused != step);
        }

        let only_remote: &[&str] = if location.is_remote() {
            &[]
        } else {
            &["reused_id", "shop_unavailable"]
        };
        assert_eq!(Vec::from_iter(unreached), only_remote, "{location:?}");
        assert_eq!(unused_steps, [], "{location:?}");
    }
}

#[test]
fn close_and_extend_are_offered_only_where_they_can_succeed() {
    for &location in Location::VARIANTS {
        for (mut facts, code, step, _) in cases::all(location) {
            let controls = OrderState::of(&facts).controls;
            let is_waiting = step == Step::AwaitDeadline || (step, code) == (Step::AwaitResume, "waiting");
            let is_open = is_waiting || step == Step::SetDeadline;
            let can_move = matches!(location, Location::Tables | Location::ShopFile) && is_open;
            let can_release = !location.is_remote() && code == "overdue_held";

            assert_eq!(controls.can_extend, can_move && is_waiting, "{location:?} {code}");
            assert_eq!(controls.can_close, can_move || can_release, "{location:?} {code}");

            facts.context.is_dry_run = true;
            let controls = OrderState::of(&facts).controls;
            assert!(!controls.can_close && !controls.can_extend, "{location:?} {code}");
        }
    }
}

#[test]
fn a_shop_row_shows_the_deadline_that_overdue_has_set() {
    for (status, copied, is_close_request, expected) in [
        (Pending, 45, false, 45),
        (Paid, 45, false, 45),
        (Pending, 15, false, 30),
        (Pending, 15, true, 15),
    ] {
        let mut facts = Location::ShopFile.order(status, 30).logged("pending", "order-service");
        facts.log[0].is_close_request = is_close_request;
        facts.stored.as_mut().unwrap().deadline = minute(copied);

        assert_eq!(
            OrderState::of(&facts).order.deadline,
            Some(minute(expected)),
            "{status:?} {copied}"
        );
    }
}

#[test]
fn the_story_names_who_moved_a_deadline_and_who_decided() {
    for (location, moved, by) in [
        (Location::Tables, Event::DeadlineMoved, Some("postgres")),
        (Location::ShopFile, Event::DeadlineFollowed, None),
    ] {
        let facts = location
            .order(Pending, 30)
            .logged("pending", "postgres")
            .decided("resolved");
        let story = OrderState::of(&facts).story;

        let events: Vec<_> = story.iter().map(|line| (line.event, line.by.as_deref())).collect();
        let expected = [
            (Event::Created, None),
            (Event::Paid, None),
            (moved, by),
            (Event::ReviewOpened, None),
            (Event::Resolved, Some("alice")),
        ];
        assert_eq!(events, expected);
        assert_eq!(story[4].remark, Some(Remark::Note("agreed by phone".to_owned())));
    }
}

#[test]
fn every_event_and_fate_has_a_chinese_label() {
    for &event in Event::VARIANTS {
        assert_chinese(&StoryLine::new(minute(0), event).text(&locale(Language::Chinese)));
    }
    for fate in Fate::VARIANTS {
        assert_chinese(fate.label(Language::Chinese));
    }
}

/// Overdue also closes the rows of an account that it cannot query, whose trades may still take money.
#[test]
fn a_trade_is_called_closed_only_if_its_result_is_verified() {
    for (is_open, is_verified_unpaid, label) in [
        (false, true, "unpaid, closed"),
        (true, true, "unpaid"),
        (false, false, "no final result recorded"),
    ] {
        let trade = OrderTrade {
            is_open,
            is_verified_unpaid,
            ..OrderTrade::default()
        };

        assert_eq!(trade.label(Language::English), label);
    }
}
