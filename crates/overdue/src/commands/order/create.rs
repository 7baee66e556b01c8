//! `overdue order create`: creates an order with the order service of the crate `shop`.

use order::{LatePayments, OrderId, ReminderTimes};
use runtime::gateways::check_trade_no;
use settings::failure::Failure;
use settings::{HumanDuration, positive, reminder_times};
use shop::{Item, NewOrder, OrderOptions};
use shop_types::GatewayName;
use terminal::output::print;

use super::orders::Orders;

#[derive(Debug, clap::Args)]
pub(crate) struct CreateArgs {
    #[command(flatten)]
    orders: Orders,
    /// ID of the order: 1 to 128 bytes of text in one line
    id: OrderId,
    /// Item of the order; repeat the flag for more items
    #[arg(long = "item", value_parser = parse_item, value_name = "SKU=QUANTITY", required = true)]
    items: Vec<Item>,
    /// Amount to be paid, in the smallest unit of the currency
    #[arg(long, default_value_t = 0)]
    amount_minor: i64,
    /// Currency: three capital letters (ISO 4217)
    #[arg(long, default_value = "CNY")]
    currency: String,
    /// Payment gateway at which the order is to be paid, such as `wechat` or `wechat:app`
    #[arg(long, value_parser = GatewayName::parse, value_name = "NAME")]
    gateway: Option<String>,
    /// Time that the customer has to pay
    #[arg(long, default_value = "30m", value_parser = positive, value_name = "DURATION")]
    payment_timeout: HumanDuration,
    /// Times before the deadline at which this order gets a reminder, or `none`; default: those of the processes
    #[arg(long, value_parser = reminder_times, value_name = "DURATION,...")]
    remind_before: Option<ReminderTimes>,
    /// Treatment of a payment that arrives after this order has closed; default: that of the processes
    #[arg(long, value_name = "refund|accept")]
    late_payments: Option<LatePayments>,
    /// Schedule no timeout, so that you can publish the ID yourself; if you do not, the sweep closes the order late
    #[arg(long)]
    unscheduled: bool,
}

pub(super) async fn create(args: CreateArgs) -> Result<(), Failure> {
    let CreateArgs {
        orders,
        id,
        items,
        amount_minor,
        currency,
        gateway,
        payment_timeout,
        ..
    } = args;

    if let Some(gateway) = &gateway {
        let to_failure = |reason| Failure::negative(format!("order {id} cannot be paid at {gateway}: {reason}"));
        check_trade_no(gateway, id.as_str()).map_err(to_failure)?;
    }

    let new_order = NewOrder {
        id,
        amount_minor,
        currency,
        items,
        gateway,
        payment_timeout: payment_timeout.0,
    };
    let options = OrderOptions {
        remind_before: args.remind_before,
        late_payments: args.late_payments,
    };

    let mut connection = orders.connect().await?;
    let order = if args.unscheduled {
        shop::create_unscheduled(&mut connection, &new_order, &options).await?
    } else {
        shop::create_with(&mut connection, &new_order, &options).await?
    };

    print(format_args!(
        "order {} must be paid by {} (in {payment_timeout})",
        order.id, order.deadline
    ));
    Ok(())
}

fn parse_item(text: &str) -> Result<Item, String> {
    let syntax_error = || format!("{text:?} does not have the form SKU=QUANTITY, such as tea-250g=2");
    let (sku, quantity) = text.rsplit_once('=').ok_or_else(syntax_error)?;
    let quantity = quantity.parse().map_err(|_| syntax_error())?;

    if sku.is_empty() {
        return Err(syntax_error());
    }

    Ok(Item {
        sku: sku.to_owned(),
        quantity,
    })
}
