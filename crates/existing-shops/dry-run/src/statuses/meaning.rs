//! Guesses the meaning of a status from its words. Only checks use it; no order or payment depends on it.

/// Apparent meaning of a status, the most final one last.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Meaning {
    Open,
    Paid,
    Cancelled,
}

/// Words for each meaning. The first list with a match decides, so that `not_paid` is open and `unpaid_closed` is not.
const WORDS: [(Meaning, &str); 4] = [
    (Meaning::Open, "requested"),
    (
        Meaning::Cancelled,
        "cancel cancelled canceled void voided closed expired timeout del delete deleted trash 已取消 已关闭 交易关闭",
    ),
    (
        Meaning::Open,
        "new not un unpaid pending wait waiting awaiting partially draft hold 待付款 待支付 未支付 未付款",
    ),
    (
        Meaning::Paid,
        "paid shipped delivered 已支付 已付款 待发货 已发货 已完成",
    ),
];

/// Returns the meaning of a text such as `wc-cancelled`, `ON_HOLD` or `cancelledAt`.
pub(super) fn meaning(text: &str) -> Option<Meaning> {
    let mut spaced = String::new();
    let mut previous = ' ';
    for character in text.chars() {
        if previous.is_lowercase() && character.is_uppercase() {
            spaced.push(' ');
        }
        spaced.extend(character.to_lowercase());
        previous = character;
    }

    let words: Vec<&str> = spaced.split(|character: char| !character.is_alphabetic()).collect();
    let (meaning, _) = WORDS
        .iter()
        .find(|(_, list)| list.split(' ').any(|word| words.contains(&word)))?;
    Some(*meaning)
}
