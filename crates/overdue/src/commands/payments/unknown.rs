//! `overdue payments unknown`, `assign` and `dismiss`: payments of the daily reconciliation that belong to no order.

use database::Client;
use order::Operator;
use reconcile::{ListedOrder, OrderState};
use runtime::order_location::OrderLocation;
use runtime::servers;
use settings::failure::Failure;
use settings::{DatabaseSettings, ShopSettings};
use store::reconciliation::{UnknownPayment, UnknownPayments};
use terminal::output::{escape, print, print_list, print_to_stderr, table, timestamp};
use time::Date;
use time::macros::format_description;

use crate::commands::order::operator;
use crate::commands::order_lookup::{ORDER_HELP, order_to_change};

#[derive(Debug, clap::Args)]
pub(crate) struct UnknownArgs {
    #[command(flatten)]
    database: DatabaseSettings,
    /// Day of the statement, such as 2026-11-01; default: all
    #[arg(long, value_parser = day)]
    day: Option<Date>,
    /// Maximum number of payments
    #[arg(long, default_value_t = 100, value_parser = clap::value_parser!(u32).range(1..), value_name = "COUNT")]
    limit: u32,
    /// Output as JSON
    #[arg(long)]
    json: bool,
}

#[derive(Debug, clap::Args)]
pub(crate) struct AssignArgs {
    /// Trade number or transaction ID of the unknown payment
    number: String,
    #[arg(help = ORDER_HELP)]
    order: String,
    #[command(flatten)]
    note: Note,
    #[command(flatten)]
    database: DatabaseSettings,
    #[command(flatten)]
    shop: ShopSettings,
}

#[derive(Debug, clap::Args)]
pub(crate) struct DismissArgs {
    /// Day of the statement, such as 2026-11-01
    #[arg(value_parser = day)]
    day: Date,
    #[command(flatten)]
    note: Note,
    #[command(flatten)]
    database: DatabaseSettings,
}

#[derive(Debug, clap::Args)]
struct Note {
    /// Your explanation, which is stored with the payment
    #[arg(long = "note", visible_alias = "reason", value_name = "TEXT")]
    reason: String,
    /// Operator who requested the change: role and name, such as `support:alice`
    #[arg(long, value_parser = operator, value_name = "ROLE:NAME")]
    operator: Option<Operator>,
}

pub(super) async fn list(args: UnknownArgs) -> Result<(), Failure> {
    let unknown = UnknownPayments::new(servers::migrated_client(&args.database).await?);
    let mut payments = unknown.open(args.day, i64::from(args.limit) + 1).await?;
    let has_more = payments.len() > args.limit as usize;
    payments.truncate(args.limit as usize);

    let header = [
        "day",
        "paid at",
        "gateway",
        "trade",
        "transaction",
        "amount",
        "possible orders",
    ];
    print_list(
        &payments,
        args.json,
        "no unknown payments",
        table(&header, payments.iter().map(row)),
    )?;

    if has_more {
        print_to_stderr("note: there are more unknown payments; raise --limit to list them");
    }
    Ok(())
}

pub(super) async fn assign(args: &AssignArgs) -> Result<(), Failure> {
    let client = servers::migrated_client(&args.database).await?;
    servers::reject_watch(&client).await?;

    let payment = find_payment(&client, &args.number).await?;
    let order = find_order(&client, args).await?;
    let entry = reconcile::assign_payment(&client, &payment, &order, &args.note.text())
        .await?
        .ok_or_else(|| Failure::negative("the payment is listed already; see `overdue attention`"))?;

    let (paid, price) = (payment.amount().readable(), order.amount.readable());
    let state: &str = order.state.into();
    print(escape(&format!(
        "the payment of {paid} is assigned to order {} ({state}, {price}), and no money has moved",
        order.id
    )));
    print(format_args!(
        "decide about it with `overdue order return-payment`, `overdue order accept-payment` or `overdue refunds \
         resolve {entry}`"
    ));

    if order.state == OrderState::Unpaid {
        print_to_stderr(
            "warning: the order still closes as unpaid at its deadline; to keep it, accept the payment before then, \
             and check that the order becomes paid",
        );
    }
    Ok(())
}

pub(super) async fn dismiss(DismissArgs { day, note, database }: DismissArgs) -> Result<(), Failure> {
    let unknown = UnknownPayments::new(servers::migrated_client(&database).await?);

    let count = unknown.dismiss(day, &note.text()).await?;
    if count == 0 {
        return Err(Failure::negative(format!(
            "{day} has no open unknown payments; `overdue payments unknown` lists them with their days"
        )));
    }

    print(format_args!("dismissed the unknown payments of {day}: {count}"));
    Ok(())
}

fn row(payment: &UnknownPayment) -> [String; 7] {
    [
        payment.day.to_string(),
        timestamp(payment.paid_at),
        payment.gateway.clone(),
        payment.trade_no.clone(),
        payment.transaction_id.clone(),
        payment.amount().readable(),
        payment.candidates.join(" "),
    ]
}

async fn find_payment(client: &Client, number: &str) -> Result<UnknownPayment, Failure> {
    let found = UnknownPayments::new(client.clone()).find(number).await?;
    let number = escape(number);

    match found.as_slice() {
        [payment] => Ok(payment.clone()),
        [] => Err(Failure::negative(format!(
            "no unknown payment has the number {number}; see `overdue payments unknown`, or `overdue refunds list` if \
             it is assigned already"
        ))),
        _ => Err(Failure::negative(format!(
            "several unknown payments have the number {number}; give the other number that `overdue payments \
             unknown` lists"
        ))),
    }
}

async fn find_order(client: &Client, args: &AssignArgs) -> Result<ListedOrder, Failure> {
    let location = OrderLocation::for_reading(&args.shop)?;
    location.check(client).await?;

    let mut connection = servers::database(&args.database).await?;
    let id = order_to_change(&location.helpdesk(client), &args.order, false).await?;
    let id = shop::stored_id(&mut connection, &id).await?;
    let orders = location.order_source(client).current(&[id.to_string()]).await?;

    let order = orders.into_iter().find(|order| order.id == id.as_str());
    order.ok_or_else(|| Failure::negative(format!("order {id} does not exist")))
}

impl Note {
    fn text(&self) -> String {
        match &self.operator {
            Some(operator) => format!("{} ({} {})", self.reason, operator.kind, operator.name),
            None => self.reason.clone(),
        }
    }
}

fn day(text: &str) -> Result<Date, &'static str> {
    Date::parse(text, format_description!("[year]-[month]-[day]")).map_err(|_| "write a date such as 2026-11-01")
}
