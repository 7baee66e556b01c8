//! `overdue order`: commands for single orders, most of which call the crate `shop`, and `close-old`.

mod check;
mod close_old;
mod create;
mod deadline;
mod decide;
mod explanation;
mod orders;
mod session;
mod show;

use clap::Subcommand;
use order::Operator;

use self::check::{CheckArgs, check};
use self::close_old::{OldStock, close_old};
use self::create::{CreateArgs, create};
use self::deadline::{ChangeArgs, close, extend};
pub(super) use self::decide::operator;
use settings::failure::Failure;
use settings::{DatabaseSettings, HumanDuration, positive};
use terminal::output::print;

use self::decide::{DecideArgs, accept_payment, return_payment};
use self::orders::Orders;
use self::show::{ShowArgs, show};
use super::order_lookup::ORDER_HELP;

#[derive(Debug, Subcommand)]
pub(crate) enum Args {
    /// Create an order, reserve its stock and arm its timeout
    Create(CreateArgs),
    /// Mark a pending order as paid
    Pay {
        #[command(flatten)]
        orders: Orders,
        #[arg(help = ORDER_HELP, value_name = "ORDER")]
        id: String,
        /// ID of the payment at the gateway
        #[arg(long)]
        transaction_id: Option<String>,
    },
    /// Cancel a pending order and release its stock
    Cancel {
        #[command(flatten)]
        orders: Orders,
        #[arg(help = ORDER_HELP, value_name = "ORDER")]
        id: String,
    },
    /// Give the customer of a pending order more time to pay
    Extend {
        /// Time to add to the deadline, such as 15m
        #[arg(long, value_parser = positive, value_name = "DURATION")]
        by: HumanDuration,
        #[command(flatten)]
        change: Box<ChangeArgs>,
    },
    /// Close a pending order now, unless its gateway reports a payment
    Close(Box<ChangeArgs>),
    /// Accept a payment that needs attention, for example because of its amount, and mark its order as paid, even
    /// after the deadline; if Overdue cannot mark it, the payment is left to the shop
    AcceptPayment {
        #[command(flatten)]
        decision: DecideArgs,
        /// Remaining amount of a payment that was partly refunded at the gateway, in the smallest unit of the currency;
        /// default: the amount that the gateway has reported
        #[arg(long, value_parser = clap::value_parser!(i64).range(1..))]
        amount_minor: Option<i64>,
    },
    /// Refund a payment that needs attention; its order closes if the deadline has passed
    #[command(visible_alias = "refund-payment")]
    ReturnPayment(DecideArgs),
    /// Reopen a closed order, reserve its stock again and set a new deadline
    Reopen {
        #[command(flatten)]
        orders: Orders,
        #[arg(help = ORDER_HELP, value_name = "ORDER")]
        id: String,
        /// Your explanation, which is stored in the history of the order
        #[arg(long = "note", visible_alias = "reason", value_name = "TEXT")]
        reason: String,
        /// Time from now that the customer has to pay
        #[arg(long, default_value = "30m", value_parser = positive, value_name = "DURATION")]
        payment_timeout: HumanDuration,
        /// Operator who requested the change: role and name, such as `support:alice`
        #[arg(long, value_parser = operator, value_name = "ROLE:NAME")]
        operator: Option<Operator>,
    },
    /// Let the sweep close the orders that were overdue before Overdue first ran on this database, or more than an hour
    /// before the end of a dry run
    CloseOld {
        #[command(flatten)]
        database: DatabaseSettings,
        #[command(flatten)]
        stock: OldStock,
    },
    /// Query the gateway about an order now; record its payment, or close it if it is due
    Check(Box<CheckArgs>),
    /// Find an order by any of its numbers, and print its state, payments and history
    Show(Box<ShowArgs>),
}

pub(crate) async fn run(args: Args) -> Result<(), Failure> {
    match args {
        Args::Create(args) => create(args).await?,
        Args::Pay {
            orders,
            id,
            transaction_id,
        } => {
            let (mut connection, id) = orders.connect_for(&id).await?;
            shop::pay(&mut connection, &id, transaction_id.as_deref()).await?;
            print(format_args!("order {id} is paid"));
        }
        Args::Cancel { orders, id } => {
            let (mut connection, id) = orders.connect_for(&id).await?;
            shop::cancel(&mut connection, &id).await?;
            print(format_args!("order {id} is cancelled"));
        }
        Args::Extend { by, change } => extend(&change, by.0).await?,
        Args::Close(args) => close(&args).await?,
        Args::AcceptPayment { decision, amount_minor } => accept_payment(decision, amount_minor).await?,
        Args::ReturnPayment(decision) => return_payment(decision).await?,
        Args::Reopen {
            orders,
            id,
            reason,
            payment_timeout,
            operator,
        } => {
            let (mut connection, id) = orders.connect_for(&id).await?;
            let order = shop::reopen(&mut connection, &id, payment_timeout.0, &reason, operator.as_ref()).await?;
            print(format_args!(
                "order {id} is pending again and must be paid by {} (in {payment_timeout})",
                order.deadline
            ));
        }
        Args::CloseOld { database, stock } => close_old(&database, &stock).await?,
        Args::Check(args) => check(&args).await?,
        Args::Show(args) => show(&args).await?,
    }

    Ok(())
}
