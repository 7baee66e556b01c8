//! Alipay's ledger.

use super::fixtures::{ledger, trades, zip};
use super::{assert_rejected, brief, doubt, read};

#[test]
fn only_payments_and_refunds_of_customers_are_rows() {
    let file = ledger(&trades()).text();
    let (rows, summaries) = read(&file).unwrap();

    assert_eq!(
        brief(&file),
        ["T1 2 19.90 CNY", "T2 2 5.00 CNY", "2026-01-02T08:05/250/1 2 2.50 CNY"]
    );
    assert!(rows.iter().all(|row| row.is_from_ledger));
    assert!(summaries[0].limitation.as_ref().unwrap().english().contains("vouchers"));

    for (from, to) in [
        ("在线支付", "交易付款"),
        ("（+元）", "(+元)"),
        (",0.00,", ", ,"),
        ("提现", "其它"),
    ] {
        assert_eq!(brief(file.replace(from, to)), brief(&file), "{to}");
    }
}

#[test]
fn an_unknown_type_or_direction_is_unclear() {
    let file = ledger(&trades()).text();

    assert_eq!(brief(file.replace("在线支付", "其它"))[0], "Unclear T1 2 19.90 CNY");
    assert_eq!(brief(file.replace("交易退款", "在线支付"))[2], "Unclear T1 2 2.50 CNY");
}

#[test]
fn all_entries_must_add_up_to_the_totals() {
    let file = ledger(&trades()).text();

    assert_rejected(file.replace("19.90", "19.91"), "收入合计 is 24.9");
    assert_rejected(file.replace("-7.00", "-7.01"), "支出合计 is 9.52");
    assert_rejected(file.replace("#收入合计", ""), "truncated");
}

#[test]
fn parts_are_complete_only_if_they_add_up_to_the_summary() {
    let [first, second, _] = trades().map(|trade| ledger(&[trade]).text());
    let overview = "类型,收入笔数,收入金额（+元）,支出笔数,支出金额（-元）\n合计,2,24.90,4,-14.02".to_owned();
    let entries = [
        ("汇总", &overview),
        ("账务明细_1.csv", &first),
        ("账务明细_2.csv", &second),
    ];

    assert_eq!(doubt(zip(&entries)), "");
    assert!(doubt(zip(&entries[..2])).contains("contradicts"));
    assert!(doubt(zip(&entries[1..])).contains("one part"));
}
