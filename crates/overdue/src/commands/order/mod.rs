mod close_old;
mod show;

use clap::Subcommand;
use database::SqlxConnection;
use order::{LatePayments, Operator, OrderId, ReminderTimes};
use shop::{Item, NewOrder, OrderOptions, PaymentDecision};

use self::close_old::{OldStock, close_old};
use crate::failure::Failure;
use crate::order_location::{OrderLocation, are_remote};
use crate::output::print;
use crate::servers;
use crate::settings::{DatabaseSettings, GatewayName, HumanDuration, ShopSettings, positive, reminder_times};

#[derive(Debug, Subcommand)]
pub(crate) enum Args {
    /// Create an order, reserve its stock and arm its timeout
    Create {
        #[command(flatten)]
        database: DatabaseSettings,
        #[command(flatten)]
        shop: ShopSettings,
        /// ID of the order: 1 to 128 bytes of text in one line
        id: OrderId,
        /// Item of the order; repeat the flag for more items
        #[arg(long = "item", value_parser = item, value_name = "SKU=QUANTITY", required = true)]
        items: Vec<Item>,
        /// Amount to be paid, in the smallest unit of the currency
        #[arg(long, default_value_t = 0)]
        amount_minor: i64,
        /// Currency: three capital letters (ISO 4217)
        #[arg(long, default_value = "CNY")]
        currency: String,
        /// Payment gateway at which the order is to be paid, such as `wechat`
        #[arg(long, value_name = "NAME")]
        gateway: Option<GatewayName>,
        /// Time that the customer has to pay
        #[arg(long, default_value = "30m", value_parser = positive, value_name = "DURATION")]
        payment_timeout: HumanDuration,
        /// Times before the deadline at which this order gets a reminder, or `none`; default: those of the processes
        #[arg(long, value_parser = reminder_times, value_name = "DURATION,...")]
        remind_before: Option<ReminderTimes>,
        /// Treatment of a payment that arrives after this order has closed; default: that of the processes
        #[arg(long, value_name = "refund|accept")]
        late_payments: Option<LatePayments>,
    },
    /// Mark a pending order as paid
    Pay {
        #[command(flatten)]
        database: DatabaseSettings,
        #[command(flatten)]
        shop: ShopSettings,
        /// ID of the order
        id: OrderId,
        /// ID of the payment at the gateway
        #[arg(long)]
        transaction_id: Option<String>,
    },
    /// Cancel a pending order and release its stock
    Cancel {
        #[command(flatten)]
        database: DatabaseSettings,
        #[command(flatten)]
        shop: ShopSettings,
        /// ID of the order
        id: OrderId,
    },
    /// Accept a payment that needs an operator, for example because of its amount, and mark its order as paid, even
    /// after the deadline
    AcceptPayment {
        #[command(flatten)]
        decision: DecideArgs,
        /// Remaining amount of a payment that was partly refunded at the gateway, in the smallest unit of the currency;
        /// default: the amount that the gateway has reported
        #[arg(long, value_parser = clap::value_parser!(i64).range(1..))]
        amount_minor: Option<i64>,
    },
    /// Refund a payment that needs an operator; its order closes if the deadline has passed
    ReturnPayment(DecideArgs),
    /// Reopen a closed order, reserve its stock again and set a new deadline
    Reopen {
        #[command(flatten)]
        database: DatabaseSettings,
        #[command(flatten)]
        shop: ShopSettings,
        /// ID of the order
        id: OrderId,
        /// Reason, which is stored in the log of the order
        #[arg(long, value_name = "TEXT")]
        reason: String,
        /// Time from now that the customer has to pay
        #[arg(long, default_value = "30m", value_parser = positive, value_name = "DURATION")]
        payment_timeout: HumanDuration,
        /// Operator who requested the change: role and name, such as `support:alice`
        #[arg(long, value_parser = operator, value_name = "ROLE:NAME")]
        operator: Option<Operator>,
    },
    /// Let the sweep close the orders that were overdue before Overdue first ran on this database, or more than an hour
    /// before it switched from watching
    CloseOld {
        #[command(flatten)]
        database: DatabaseSettings,
        #[command(flatten)]
        stock: OldStock,
    },
    /// Print an order, its items and its history
    Show {
        #[command(flatten)]
        database: DatabaseSettings,
        /// ID of the order
        id: OrderId,
        /// Output as JSON
        #[arg(long)]
        json: bool,
    },
}

#[derive(Debug, clap::Args)]
pub(crate) struct DecideArgs {
    #[command(flatten)]
    database: DatabaseSettings,
    #[command(flatten)]
    shop: ShopSettings,
    /// ID of the order, or the trade number if the order is unknown
    id: OrderId,
    /// Transaction ID of the payment, or its number in `overdue refunds list`; required if several payments of the
    /// order need a decision
    #[arg(long, value_name = "NUMBER")]
    payment: Option<String>,
    /// Reason, which is stored in the log of the order or with the refund
    #[arg(long, value_name = "TEXT")]
    reason: String,
    /// Operator who requested the change: role and name, such as `support:alice`
    #[arg(long, value_parser = operator, value_name = "ROLE:NAME")]
    operator: Option<Operator>,
}

pub(crate) async fn run(args: Args) -> Result<(), Failure> {
    match args {
        Args::Create {
            database,
            shop,
            id,
            items,
            amount_minor,
            currency,
            gateway,
            payment_timeout,
            remind_before,
            late_payments,
        } => {
            if let Some(gateway) = gateway {
                let checked = gateway.check_trade_no(id.as_str());
                checked.map_err(|why| {
                    Failure::negative(format!("order {id} cannot be paid at {}: {why}", gateway.as_str()))
                })?;
            }
            let gateway = gateway.map(|gateway| gateway.as_str().to_owned());
            let new = NewOrder { id, amount_minor, currency, items, gateway, payment_timeout: payment_timeout.0 };
            let options = OrderOptions { remind_before, late_payments };
            let order = shop::create_with(&mut *orders_database(&shop, &database).await?, &new, &options).await?;
            print(format_args!("order {} must be paid by {} (in {payment_timeout})", order.id, order.deadline));
        }
        Args::Pay { database, shop, id, transaction_id } => {
            let (mut connection, id) = order_in_database(&shop, &database, &id).await?;
            shop::pay(&mut connection, &id, transaction_id.as_deref()).await?;
            print(format_args!("order {id} is paid"));
        }
        Args::Cancel { database, shop, id } => {
            let (mut connection, id) = order_in_database(&shop, &database, &id).await?;
            shop::cancel(&mut connection, &id).await?;
            print(format_args!("order {id} is cancelled"));
        }
        Args::AcceptPayment { decision, amount_minor } => {
            let DecideArgs { database, shop, id, payment, reason, operator } = decision;
            let decision = PaymentDecision { payment, reason, operator };
            let (mut connection, id) = order_in_database(&shop, &database, &id).await?;
            shop::accept_payment(&mut connection, &id, &decision, amount_minor).await?;
            print(format_args!("order {id} is paid"));
        }
        Args::ReturnPayment(DecideArgs { database, shop, id, payment, reason, operator }) => {
            let decision = PaymentDecision { payment, reason, operator };
            let (mut connection, id) = order_in_database(&shop, &database, &id).await?;
            shop::return_payment(&mut connection, &id, &decision).await?;
            print(format_args!(
                "the payment of order {id} will be refunded; `overdue refunds list` shows the progress"
            ));
        }
        Args::Reopen { database, shop, id, reason, payment_timeout, operator } => {
            let (mut connection, id) = order_in_database(&shop, &database, &id).await?;
            let order = shop::reopen(&mut connection, &id, payment_timeout.0, &reason, operator.as_ref()).await?;
            print(format_args!(
                "order {id} is open again and must be paid by {} (in {payment_timeout})",
                order.deadline
            ));
        }
        Args::CloseOld { database, stock } => close_old(&database, &stock).await?,
        Args::Show { database, id, json } => show::show(&database, &id, json).await?,
    }
    Ok(())
}

/// Connects to the database of the orders. Fails if the shop has them.
async fn orders_database(shop: &ShopSettings, database: &DatabaseSettings) -> Result<SqlxConnection, Failure> {
    if let Some(place) = OrderLocation::of(shop)?.shop() {
        return Err(Failure::settings(format!("orders are in {place}: create and change them there")));
    }
    let connection = servers::migrated_database(database).await?;
    match are_remote(database).await? {
        true => Err(Failure::settings(
            "orders are in the shop's service or database: create and change them there".to_owned(),
        )),
        false => Ok(connection),
    }
}

/// Returns a connection to the database of the orders, and the ID in the spelling that the table of orders uses.
async fn order_in_database(
    shop: &ShopSettings,
    database: &DatabaseSettings,
    id: &OrderId,
) -> Result<(SqlxConnection, OrderId), Failure> {
    let mut connection = orders_database(shop, database).await?;
    let id = shop::stored_id(&mut connection, id).await?;
    Ok((connection, id))
}

fn operator(text: &str) -> Result<Operator, String> {
    match text.split_once(':') {
        Some((kind, name)) if !kind.trim().is_empty() && !name.trim().is_empty() => {
            Ok(Operator { kind: kind.to_owned(), name: name.to_owned() })
        }
        _ => Err(format!("{text:?} does not have the form ROLE:NAME, such as support:alice")),
    }
}

fn item(text: &str) -> Result<Item, String> {
    let form = || format!("{text:?} does not have the form SKU=QUANTITY, such as tea-250g=2");
    let (sku, quantity) = text.rsplit_once('=').ok_or_else(form)?;
    let quantity = quantity.parse().map_err(|_| form())?;
    if sku.is_empty() { Err(form()) } else { Ok(Item { sku: sku.to_owned(), quantity }) }
}
