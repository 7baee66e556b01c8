use super::{BadShopFile, ShopFile, cancelled_status};

const HOOK: &str = "hook = 'https://shop.example.com/overdue'";

/// Returns `[orders]`, which has ten lines.
fn orders(waiting: &str, paid: &str, cancelled: &str) -> String {
    format!(
        "[orders]\ntable = 'orders'\nid = 'id'\ncreated = 'at'\nminutes = 30\namount_minor = '1'\ncurrency = 'CNY'\n\
         waiting = {waiting:?}\npaid = {paid:?}\ncancelled = {cancelled:?}\n"
    )
}

fn parse(sections: &str) -> Result<ShopFile, BadShopFile> {
    ShopFile::parse(
        "shop.toml",
        &(orders("s = 0", "s = 1", "s = 2") + &sections.replace("HOOK", HOOK)),
    )
}

/// Returns the part of the derived condition that finds paid orders, without parentheses.
fn status(file: &ShopFile) -> String {
    let Some(closed) = cancelled_status::closed_by_hook(&file.orders) else {
        return String::new();
    };

    let start = format!("({}\n) or (", file.orders.cancelled.as_ref().unwrap().text);
    let end = format!(" and ({}\n))", file.orders.paid.text);
    let status = closed.strip_prefix(&start).unwrap().strip_suffix(&end).unwrap();
    status.replace(['(', ')'], "").to_lowercase()
}

#[test]
fn only_sections_with_sql_lock_orders() {
    for (sections, locks) in [
        ("[close]\nHOOK", false),
        ("[close]\nHOOK\n[payment]\nHOOK\nonly = 'kind = 0'", false),
        ("[close]\nHOOK\n[payment]\nurl = 'https://shop.example.com'", false),
        ("[close]\nHOOK\n[payment]\nset = 's = 1'", true),
        ("[close]\nset = 's = 2'\n[payment]\nHOOK", true),
    ] {
        let file = parse(sections).unwrap();

        assert_eq!(
            (file.changes_rows(), file.lock.locks_rows()),
            (locks, locks),
            "{sections}"
        );
        assert!(file.has_hook() && !file.shop_returns_stock, "{sections}");
    }
}

#[test]
fn a_close_may_be_written_with_dotted_keys() {
    let text = format!("close.set = 's = 2'\n{}", orders("s = 0", "s = 1", "s = 2"));
    assert!(ShopFile::parse("shop.toml", &text).unwrap().changes_rows());
}

#[test]
fn errors_about_hooks_name_their_line() {
    for (sections, expected) in [
        ("[close]", "11: `close` needs either `hook`"),
        ("[[close.step]]", "11: `close` needs either `hook`"),
        ("[close]\nhook = ' '", "12: `hook` needs a URL"),
        ("[close]\nhook = '…'", "12: `hook` needs a URL"),
        ("[close]\nurl = 'x'", "12: `close` has no `url`: write `hook`"),
        ("[close]\nHOOK\nset = 's = 2'", "13: `set` cannot"),
        ("[close]\nHOOK\nset = '…'", "13: `set` cannot"),
        ("[close]\nHOOK\n[[close.step]]\nrows = '…'", "13: a step cannot"),
        ("[close]\nHOOK\n[payment]", "13: `payment` needs"),
        ("[close]\nHOOK\n[payment]\nHOOK\nurl = 'x'", "15: `url` cannot"),
        ("[close]\nHOOK\n[payment]\nHOOK\nset = 's = 1'", "15: `set` cannot"),
        ("[close]\nHOOK\n[payment]\nHOOK\n[[payment.step]]", "15: a step cannot"),
    ] {
        let error = parse(sections).unwrap_err().to_string();
        assert!(error.starts_with(&format!("shop.toml, line {expected}")), "{error}");
    }
}

#[test]
fn either_hook_needs_cancelled() {
    let orders = orders("s = 0", "s = 1", "").replace("cancelled", "# cancelled");

    for sections in ["[close]", "[close]\nset = 's = 2'\n[payment]"] {
        let error = ShopFile::parse("shop.toml", &format!("{orders}{sections}\n{HOOK}")).unwrap_err();
        assert!(error.to_string().contains("`hook` needs `cancelled`"), "{error}");
    }
}

#[test]
fn only_a_certain_status_shows_that_a_paid_order_is_cancelled() {
    for (waiting, cancelled, expected) in [
        ("status = 'new'", "status = 'wc-cancelled'", "status = 'wc-cancelled'"),
        ("status = 'new'", "status in ('void', 'new')", "status = 'void'"),
        ("status <> 'expired'", "status = 'expired'", "status = 'expired'"),
        ("status = 0 and kind = 1", "status = -1 and kind = 1", "status = -1"),
        ("status = 10", "status in (0, 60)", "status in 0, 60"),
        ("canceled is null", "canceled is not null", "canceled is not null"),
        ("not is_cancelled", "is_cancelled", "is_cancelled"),
        ("not is_cancelled", "is_cancelled is not null", ""),
        ("status = 'new'", "status <> 'new'", ""),
        ("status = 'new'", "not (status = 'new')", ""),
        ("status = 'new'", "status not in ('new', 'void')", ""),
        ("status = 'new'", "status = 'closed'", "status = 'closed'"),
        ("is_open = 'Y'", "is_open = 'N'", ""),
        ("not is_done", "is_done", ""),
        ("status = 'new'", "status = 'new' and deleted", ""),
        ("status = 'new'", "cancelled_at is not null", ""),
        ("status = 'new'", "session = 'expired'", ""),
        ("status = 0", "status > 0", ""),
        ("status = 0", "status = 1", ""),
        ("status = 1", "status = 0", ""),
        ("status = 0", "status in (1, 2, 3)", ""),
        ("status = 0", "status = 4 and outcome = 2", ""),
        ("status = 0", "status = 4 xor archived", ""),
        ("status = 0", "status = 4 /*! and outcome = 2 */", ""),
        ("ended_at is null", "ended_at is not null", ""),
    ] {
        let cancelled = format!("{cancelled} and paid_at is null -- comment");
        let text = orders(waiting, "paid_at is not null", &cancelled) + "[close]\n" + HOOK;

        assert_eq!(
            status(&ShopFile::parse("", &text).unwrap()),
            expected,
            "{waiting}; {cancelled}"
        );
    }
}

#[test]
fn the_cancelled_statuses_of_the_included_files_are_recognized() {
    for (shop, expected) in [
        ("mall", "status = 4"),
        ("mall4j", "status = 6"),
        ("oscar", "o.status = 'cancelled'"),
        ("vendure", "o.state = 'cancelled'"),
        // In these shops, a cancellation overwrites the status that `paid` reads.
        ("litemall", ""),
        ("yudao", ""),
    ] {
        let path = format!("{}/../../../examples/shops/{shop}.toml", env!("CARGO_MANIFEST_DIR"));
        assert_eq!(
            status(&ShopFile::read(path.as_ref(), None).unwrap()),
            expected,
            "{shop}"
        );
    }
}
