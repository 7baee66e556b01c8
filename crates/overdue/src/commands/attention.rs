//! `overdue attention`: prints the problems that need an operator, as the console lists them.

use std::fmt;

use helpdesk::{AttentionItem, AttentionKind, Helpdesk, Language, Locale};
use runtime::servers;
use serde::{Deserialize, Serialize};
use settings::failure::Failure;
use settings::{DatabaseSettings, ShopSettings};
use terminal::output::{escape, print, print_json, timestamp};
use time::OffsetDateTime;

use crate::commands::helpdesk_access::open_helpdesk;

/// Rows that are read at once, so that no statement reaches its time limit.
const PAGE_ROWS: usize = 500;

#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// Maximum number of problems to list
    #[arg(long, default_value_t = 100, value_parser = clap::value_parser!(u32).range(1..), value_name = "COUNT")]
    limit: u32,
    /// Output as JSON
    #[arg(long)]
    json: bool,
    #[command(flatten)]
    database: DatabaseSettings,
    #[command(flatten)]
    shop: ShopSettings,
}

/// Output of `--json`, which `overdue notify` reads.
#[derive(Default, Serialize, Deserialize)]
pub(super) struct Listing {
    pub(super) items: Vec<Row>,
    pub(super) has_more: bool,
}

/// One problem. `docs/reference/commands.md` describes the fields.
#[derive(Serialize, Deserialize)]
pub(super) struct Row {
    pub(super) kind: AttentionKind,
    pub(super) reason: Option<String>,
    since: Option<String>,
    order_id: Option<String>,
    order_number: Option<String>,
    pub(super) refund_no: Option<String>,
    gateway: Option<String>,
    pub(super) trade_no: Option<String>,
    transaction_id: Option<String>,
    amount_minor: Option<i64>,
    currency: Option<String>,
    pub(super) statement_day: Option<String>,
    candidates: Vec<String>,
    pub(super) messages: Option<i64>,
    summary: String,
    advice: String,
    detail: Option<String>,
    commands: Vec<String>,
}

pub(crate) async fn run(args: &Args) -> Result<(), Failure> {
    let client = servers::migrated_client(&args.database).await?;
    let listing = read(&open_helpdesk(&args.shop, &client).await, args.limit as usize).await?;
    if args.json {
        return Ok(print_json(&listing)?);
    }

    let mut paragraphs: Vec<String> = listing.items.iter().map(Row::to_string).collect();
    if listing.has_more {
        paragraphs.push("There are more problems; raise --limit to list them.".to_owned());
    } else if paragraphs.is_empty() {
        paragraphs.push("nothing needs attention; `overdue doctor` checks the deployment itself".to_owned());
    }

    print(paragraphs.join("\n\n"));
    Ok(())
}

async fn read(helpdesk: &Helpdesk, limit: usize) -> Result<Listing, Failure> {
    let locale = helpdesk.locale(Language::English, OffsetDateTime::now_utc());
    let mut items = Vec::new();
    let mut after = None;

    loop {
        let page = helpdesk
            .attention(after.as_ref(), PAGE_ROWS.min(limit - items.len()))
            .await?;
        items.extend(page.items.iter().map(|item| Row::of(item, &locale)));
        after = page.next;

        let has_more = after.is_some();
        if !has_more || items.len() == limit {
            return Ok(Listing { items, has_more });
        }
    }
}

impl Row {
    fn of(item: &AttentionItem, locale: &Locale) -> Self {
        let (gateway, trade_no) = item.trade().unzip();
        let (amount_minor, currency) = item.amount().map(|amount| (amount.minor, amount.currency)).unzip();
        let unknown = item.unknown_payment();

        Self {
            kind: (&item.subject).into(),
            reason: item.reason().map(str::to_owned),
            since: item.since().map(|since| timestamp(since.truncate_to_second())),
            order_id: item.order_id().map(str::to_owned),
            order_number: item.order_number.clone(),
            refund_no: item.record().map(|record| record.refund_no.clone()),
            gateway: gateway.map(str::to_owned),
            trade_no: trade_no.map(str::to_owned),
            transaction_id: item.transaction_id().map(str::to_owned),
            amount_minor,
            currency,
            statement_day: unknown.map(|payment| payment.day.to_string()),
            candidates: unknown.map(|payment| payment.candidates.clone()).unwrap_or_default(),
            messages: item.parked().map(|group| group.messages),
            summary: item.summary(locale),
            advice: item.advice(locale),
            detail: item.detail().map(str::to_owned),
            commands: item.commands(),
        }
    }
}

impl fmt::Display for Row {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(order) = self.order_number.as_ref().or(self.order_id.as_ref()) {
            write!(f, "Order {}: ", escape(order))?;
        }
        write!(f, "{}", escape(&self.summary))?;

        let candidates = (!self.candidates.is_empty()).then(|| self.candidates.join(", "));
        let facts = [
            ("since", &self.since),
            ("trade", &self.trade_no),
            ("possible orders", &candidates),
            ("reason", &self.reason),
            ("technical detail", &self.detail),
        ];
        for (label, value) in facts {
            if let Some(value) = value {
                write!(f, "\n  {label}: {}", escape(value))?;
            }
        }

        write!(f, "\n  -> {}", escape(&self.advice))?;
        for command in &self.commands {
            write!(f, "\n     {}", escape(command))?;
        }
        Ok(())
    }
}
