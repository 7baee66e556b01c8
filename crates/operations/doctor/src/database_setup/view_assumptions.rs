//! Checks whether the columns of a shop's views mean what Overdue assumes, as far as their values can show that.

use database::Client;
use store::StoreError;
use support::finding::{Code, Evidence, Finding};

use super::views::{STOCK_MODEL, query_strings};

/// Finds a SKU with more reserved stock than all pending orders need.
const OVER_RESERVED: &str = "select s.sku_id::text from inventory s
    left join (select i.sku_id, sum(i.quantity) as quantity from order_items i
               where i.order_id = any(array(select id from orders where status = 'pending')) and i.quantity > 0
               group by i.sku_id) needed on needed.sku_id = s.sku_id
    where s.reserved > coalesce(needed.quantity, 0) limit 1";

/// Finds a recent paid order without a time of payment.
const UNDATED_PAYMENT: &str = "select id::text
    from (select id, paid_at from orders where status = 'paid' order by payment_deadline desc limit 100) recent
    where paid_at is null limit 1";

/// Returns the assumptions about views that their rows contradict, and those that only the shop can confirm.
pub async fn view_assumptions(client: &Client) -> Result<Evidence, StoreError> {
    let mut evidence = Evidence::default();

    if is_view(client, "inventory").await? {
        if let Some(sku) = query_strings(client, OVER_RESERVED).await?.first() {
            let problem =
                format!("is higher for {sku:?} than pending orders need, as if paid orders kept their reservation");
            evidence.failed.push(Finding::new(
                Code::StockOverReserved,
                "inventory.reserved",
                problem,
                STOCK_MODEL,
            ));
        }

        let problem = "if it shows the stock on hand, each close adds stock that does not exist";
        evidence.not_verified.push(Finding::new(
            Code::StockModelUnverified,
            "inventory.available",
            problem,
            STOCK_MODEL,
        ));
    }

    if is_view(client, "orders").await?
        && let Some(id) = query_strings(client, UNDATED_PAYMENT).await?.first()
    {
        let problem = format!(
            "is null for the paid order {id:?}, so Overdue cannot tell whether an order was paid before the shop \
             cancelled it"
        );
        let advice = "show the time of payment, or use a shop file (docs/reference/own-tables.md#missing-columns)";
        evidence.not_verified.push(Finding::new(
            Code::PaymentTimeMissing,
            "orders.paid_at",
            problem,
            advice,
        ));
    }

    Ok(evidence)
}

async fn is_view(client: &Client, name: &str) -> Result<bool, StoreError> {
    let query = "select exists (select from pg_class where oid = to_regclass($1) and relkind = 'v')";
    Ok(client.query_value(query, &[&name]).await?)
}
