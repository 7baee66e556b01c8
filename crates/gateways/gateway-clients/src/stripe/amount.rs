//! Conversion between the units of ISO 4217 and those of Stripe (<https://docs.stripe.com/currencies>).

use order::Money;

/// Converts one of Stripe's amounts. The error is a message for an operator.
pub(super) fn from_stripe(amount: i64, currency: &str) -> Result<Money, String> {
    let currency = currency.to_ascii_uppercase();
    let minor = ratio(&currency).and_then(|Ratio { iso, stripe }| scale(amount, iso, stripe));

    match minor {
        Some(minor) => Ok(Money { minor, currency }),
        None => Err(format!(
            "Stripe reports the amount {amount} in {currency}, whose unit there is not certain"
        )),
    }
}

/// Returns the amount in Stripe's unit, or `None` if it has no exact value there.
pub(super) fn to_stripe(money: &Money) -> Option<i64> {
    let Ratio { iso, stripe } = ratio(&money.currency)?;
    scale(money.minor, stripe, iso)
}

/// Conversion rate: `iso` minor units of ISO 4217 are worth `stripe` of Stripe's units.
struct Ratio {
    iso: i64,
    stripe: i64,
}

fn ratio(currency: &str) -> Option<Ratio> {
    match currency {
        "ISK" => Some(Ratio { iso: 1, stripe: 100 }),
        "MGA" => Some(Ratio { iso: 100, stripe: 1 }),
        // Stripe documents both zero and two decimals.
        "UGX" => None,
        _ => Some(Ratio { iso: 1, stripe: 1 }),
    }
}

/// Returns `amount * factor / divisor`, or `None` if that overflows or leaves a remainder.
fn scale(amount: i64, factor: i64, divisor: i64) -> Option<i64> {
    let product = amount.checked_mul(factor)?;
    (product % divisor == 0).then_some(product / divisor)
}
