//! `overdue late-payments`: prints or changes the rule for late payments, which all processes read from the database.

use order::LatePayments;
use runtime::order_location::check_late_payments;
use runtime::servers::migrated_client;
use settings::failure::Failure;
use settings::{DatabaseSettings, HumanDuration, LatePaymentSettings, grace};
use store::money::{LatePaymentRule, RuleOrigin};
use terminal::output::print;

#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    #[command(flatten)]
    database: DatabaseSettings,
    /// New treatment of late payments; default: unchanged
    #[arg(value_name = "refund|accept")]
    treatment: Option<LatePayments>,
    /// New time after the close within which a payment must be made to be accepted; default: unchanged
    #[arg(long, value_parser = grace, value_name = "DURATION")]
    within: Option<HumanDuration>,
}

pub(crate) async fn run(args: &Args) -> Result<(), Failure> {
    let client = migrated_client(&args.database).await?;
    let (current, _) = LatePaymentRule::registered(&client).await?;
    let rule = LatePaymentRule {
        treatment: args.treatment.unwrap_or(current.treatment),
        within: args.within.map_or(current.within, |within| within.0),
    };

    if rule != current {
        if let Some(location) = store::orders::order_location::registered_order_location(&client).await? {
            check_late_payments(&location, rule.treatment)?;
        }
        rule.register(&client, RuleOrigin::Command).await?;
        print("The new rule applies to all processes now. Give them these settings before their next start:");
    }

    print(LatePaymentSettings::of(rule));
    Ok(())
}
