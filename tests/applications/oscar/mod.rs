//! The test shop on django-oscar.

use tests::repository;
use tokio::process::Command;
use tokio::sync::OnceCell;

use crate::application::Application;

pub(crate) static OSCAR: Application = Application {
    name: "oscar",
    program,
    template: OnceCell::const_new(),
    closed_kinds: &["plain", "last-piece", "untracked", "voucher", "line-released"],
    excluded_kinds: &["card", "no-source", "partly-paid", "payment-event", "shipped"],
    hook_only_kinds: &[],
    orders_table: "order_order",
    placed_at: "date_placed",
    amount_minor: "total_incl_tax * 100",
    currency: "GBP",
    allowed_differences: &[],
    cancelled_orders: "select id::text from order_order where status = 'Cancelled'",
    wrong_stock: "
        select format('%s: %s allocated, %s ordered', s.partner_sku, s.num_allocated, ordered)
        from partner_stockrecord s, lateral (
            select coalesce(sum(l.quantity), 0) as ordered
            from order_line l join order_order o on o.id = l.order_id
            where l.stockrecord_id = s.id and o.status <> 'Cancelled'
        ) lines
        where coalesce(s.num_allocated, 0) <> ordered",
    sold_out: "select 'no back-in-stock mail' where not exists (select from communication_email)",
};

fn program() -> Command {
    let libraries = ["target/applications/oscar", "examples/shops/oscar"].map(repository);

    let mut command = Command::new("python3");
    command.arg(repository("tests/applications/oscar/main.py"));
    command.env("PYTHONPATH", std::env::join_paths(libraries).unwrap());

    // Without the cache, each start would compile Django and the standard library again.
    command.env("PYTHONPYCACHEPREFIX", repository("target/applications/oscar/bytecode"));
    command.env_remove("PYTHONDONTWRITEBYTECODE");
    command
}
