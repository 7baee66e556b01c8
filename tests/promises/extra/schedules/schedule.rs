//! A schedule is the script for one order: its payment attempts, the faults injected into their gateway calls, and
//! what customer and shop do. This module draws schedules at random.

use gateway_sim::Call::{self, Close, Query, Refund, RefundQuery};
use gateway_sim::InjectedFault;
use tests::Random;

use super::manual_refunds::ManualRefund;
use super::stripe::Checkout;

/// The price of every order, in minor units.
pub(super) const PRICE: i64 = 1999;

/// An attempt to pay an order.
pub(super) struct Attempt {
    pub(super) gateway: &'static str,
    pub(super) trade_no: String,
    /// Faults to inject, by call. `Query(2)` is the second query for this trade.
    pub(super) plan: Vec<(Call, InjectedFault)>,
    /// `created` if the gateway has confirmed the trade to the shop, otherwise `attempted`.
    pub(super) prepay: &'static str,
    /// Whether the customer pays in the WeChat mini program, which has a separate app ID.
    pub(super) in_mini_program: bool,
    /// Whether the customer scans the QR code. Alipay creates the trade only then.
    pub(super) is_scanned: bool,
    /// Whether the customer pays before the shop does anything else with the order.
    pub(super) is_paid_first: bool,
    /// The part of that payment which the shop refunds manually in the gateway's dashboard.
    pub(super) returned_minor: i64,
    /// How often the gateway sends the payment notification.
    pub(super) notifications: u64,
    /// Customer's behaviour, if the gateway is Stripe.
    pub(super) checkout: Option<Checkout>,
}

/// What the shop does with an order before it is due.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum ShopAction {
    None,
    Cancelled,
    /// Marked as paid, with the receipt number as transaction ID.
    PaidInCash,
    /// Marked as paid, with the transaction ID of its first attempt.
    PaidOnline,
    /// Marked as paid without a transaction ID.
    MarkedAsPaid,
    /// A coupon makes it cheaper after its trades were opened.
    Cheaper,
    /// A coupon makes it free.
    Free,
    Deleted,
}

/// What happens to one order.
pub(super) struct Schedule {
    pub(super) id: String,
    pub(super) attempts: Vec<Attempt>,
    /// Whether the second attempt overwrites the first one's row in `payments`.
    pub(super) is_trade_replaced: bool,
    pub(super) shop_action: ShopAction,
    /// Whether support moves the deadline while a gateway is queried.
    pub(super) is_extended: bool,
    /// How often the timeout message is delivered.
    pub(super) deliveries: u64,
    pub(super) late: Option<LatePayer>,
    pub(super) manual_refund: Option<ManualRefund>,
}

/// A customer who opens and pays the trades only after the order has closed.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum LatePayer {
    /// There is plenty of all items.
    Plenty,
    /// The order also has a cup, and the shop has only as many as were ordered.
    WithCup,
    /// Like `WithCup`, but another customer buys a cup first.
    CupIsSold,
}

impl Schedule {
    pub(super) fn has_cup(&self) -> bool {
        matches!(self.late, Some(LatePayer::WithCup | LatePayer::CupIsSold))
    }
}

pub(super) fn draw(random: &mut Random, number: usize) -> Schedule {
    let id = format!("schedule-{number}");
    let shop_action = match random.below(100) {
        0..10 => ShopAction::Cancelled,
        10..15 => ShopAction::PaidInCash,
        15..20 => ShopAction::MarkedAsPaid,
        20..23 => ShopAction::Cheaper,
        23..26 => ShopAction::Free,
        26..30 => ShopAction::Deleted,
        _ => ShopAction::None,
    };

    let mut attempt_count = 1;
    for percent in [35, 15] {
        if random.percent_chance(percent) {
            attempt_count += 1;
        }
    }
    let mut attempts: Vec<Attempt> = (0..attempt_count)
        .map(|index| draw_attempt(random, &id, index, shop_action))
        .collect();

    let mut late = None;
    if shop_action == ShopAction::None && random.percent_chance(15) {
        late = Some(random.pick(&[LatePayer::Plenty, LatePayer::WithCup, LatePayer::CupIsSold]));
        attempts.iter_mut().for_each(postpone_until_closed);
    }

    let is_trade_replaced =
        attempts.len() > 1 && attempts[1].gateway == attempts[0].gateway && random.percent_chance(50);
    let is_extended = shop_action == ShopAction::None && random.percent_chance(15);

    Schedule {
        id,
        attempts,
        is_trade_replaced,
        shop_action,
        is_extended,
        deliveries: 1 + random.below(3),
        late,
        manual_refund: None,
    }
}

/// Changes an attempt so that its trade does not exist before the order closes. Only faults of refunds remain.
fn postpone_until_closed(attempt: &mut Attempt) {
    attempt
        .plan
        .retain(|(call, _)| matches!(call, Refund(_) | RefundQuery(_)));
    attempt.is_scanned = false;
    attempt.is_paid_first = false;
    attempt.returned_minor = 0;
    attempt.prepay = "attempted";
    attempt.in_mini_program = false;
}

pub(super) fn draw_faults(random: &mut Random, gateway: &str) -> Vec<(Call, InjectedFault)> {
    let error = |status, code: &str| InjectedFault::Error(status, code.to_owned());
    let faults = [
        InjectedFault::LoseRequest,
        InjectedFault::LoseResponse,
        InjectedFault::Html(502),
        InjectedFault::Empty(404),
        InjectedFault::Unsigned,
        InjectedFault::BadSignature,
        InjectedFault::Probe,
        InjectedFault::Stale,
        InjectedFault::OtherTrade,
        InjectedFault::UserPaying,
        InjectedFault::StaleRead,
        InjectedFault::Slow(100),
        error(500, "SYSTEM_ERROR"),
        error(400, "TRADE_ERROR"),
        error(202, "USERPAYING"),
    ];
    let calls = [
        Query(1),
        Query(2),
        Query(3),
        Query(4),
        Query(5),
        Close(1),
        Close(2),
        Refund(1),
        Refund(2),
        RefundQuery(1),
    ];

    let mut plan = Vec::new();
    for call in calls {
        if random.percent_chance(20) {
            let fault = match call {
                Close(_) if random.percent_chance(20) => InjectedFault::PretendToClose,
                Refund(_) if random.percent_chance(40) => InjectedFault::NotEnough,
                _ => random.pick(&faults),
            };

            // An error code from the payment service counts as a configuration error, which would affect all orders.
            let affects_all_orders = gateway == "http" && matches!(fault, InjectedFault::Error(..));
            if !affects_all_orders {
                plan.push((call, fault));
            }
        }
    }

    // The customer's payment races one of the calls.
    if random.percent_chance(40) {
        let call = random.pick(&[Query(1), Query(2), Query(3), Close(1), Close(2)]);
        plan.push((call, random.pick(&[InjectedFault::PayBefore, InjectedFault::PayAfter])));
    }

    // A proxy responds instead of the gateway.
    if random.percent_chance(20) {
        let call = random.pick(&[Query(1), Query(2), Query(3)]);
        plan.extend([(call, InjectedFault::NotExist), (call, InjectedFault::Unsigned)]);
    }

    plan
}

fn draw_attempt(random: &mut Random, id: &str, index: usize, shop_action: ShopAction) -> Attempt {
    let gateway = random.pick(&["wechat", "wechat", "http", "alipay"]);
    let mut plan = draw_faults(random, gateway);

    let is_hidden = random.percent_chance(10);
    if is_hidden {
        // The gateway finds the trade only at the second or third query. If the shop may have ended the order, it is
        // always the second, because later queries are far apart.
        plan.retain(|(call, mishap)| {
            !matches!(call, Query(1 | 2)) || matches!(mishap, InjectedFault::PayBefore | InjectedFault::PayAfter)
        });
        plan.push((Query(1), InjectedFault::NotExist));
        if shop_action == ShopAction::None && random.percent_chance(50) {
            plan.push((Query(2), InjectedFault::NotExist));
        }
    }

    let trade_no = if index == 0 {
        id.to_owned()
    } else {
        format!("{id}-{index}")
    };
    let is_scanned = gateway != "alipay" || random.percent_chance(50);
    let is_paid_first = !is_hidden && random.percent_chance(15);
    // Alipay's responses do not show a partial refund.
    let is_partly_returned = is_paid_first && gateway != "alipay" && random.percent_chance(30);

    Attempt {
        gateway,
        trade_no: if gateway == "alipay" {
            trade_no.replace('-', "_")
        } else {
            trade_no
        },
        plan,
        in_mini_program: gateway == "wechat" && random.percent_chance(30),
        is_scanned,
        is_paid_first: is_paid_first && is_scanned,
        returned_minor: if is_partly_returned { 500 } else { 0 },
        prepay: if is_hidden || random.percent_chance(20) {
            "attempted"
        } else {
            "created"
        },
        notifications: if random.percent_chance(60) {
            1 + random.below(3)
        } else {
            0
        },
        checkout: None,
    }
}

/// Moves most attempts of a schedule to Stripe. Late customers stay, because a trade at Stripe exists before it is
/// recorded, and cannot be paid after its close.
pub(super) fn move_to_stripe(random: &mut Random, schedule: &mut Schedule) {
    for (index, attempt) in schedule.attempts.iter_mut().enumerate() {
        if schedule.late.is_some() || random.percent_chance(20) {
            continue;
        }

        let checkout = Checkout::draw(random, &schedule.id, index, &mut attempt.plan);
        attempt.gateway = "stripe";
        attempt.trade_no = checkout.trade_no.clone();
        attempt.is_scanned = true;
        attempt.in_mini_program = false;
        attempt.checkout = Some(checkout);
    }

    schedule.is_trade_replaced =
        schedule.is_trade_replaced && schedule.attempts[0].gateway == schedule.attempts[1].gateway;
}
