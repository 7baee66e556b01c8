//! The meaning of each format's rows.

use time::macros::datetime;

use super::fixtures::{TIME, Trade, alipay, overview, trades, wechat, zip};
use super::{assert_rejected, brief, doubt, read};
use crate::Contents;

#[test]
fn an_old_bill_of_payments_covers_the_days_from_its_first_row_to_its_last() {
    let file = "交易时间,微信订单号,商户订单号,交易状态,货币种类,总金额\n\
        `2026-01-02 00:00:00,`41,`007,`SUCCESS,`JPY,`1500.00\n\
        `2026-01-04 23:59:59,`42,`4E27,`SUCCESS,`HKD,`1.5\n\
        总交易单数,总交易额,总退款金额\n`2,`1501.50,`0.00";
    let summary = read(file).unwrap().1.remove(0);
    let periods: Vec<_> = summary
        .periods
        .iter()
        .map(|period| (period.since, period.until))
        .collect();

    assert_eq!(brief(file), ["007 2 1500 JPY", "4E27 4 1.50 HKD"]);
    assert_eq!(summary.contents, Contents::Payments);
    assert_eq!(
        periods,
        [(datetime!(2026-01-02 0:00 +8), datetime!(2026-01-05 0:00 +8))]
    );
}

#[test]
fn a_bill_of_refunds_dates_them_by_their_request() {
    let file = "交易时间,微信订单号,商户订单号,交易状态,货币种类,总金额,退款申请时间,商户退款单号,退款金额,退款状态\n\
        `2026-01-02 10:00:00,`41,`T1,`REFUND,`CNY,`0.00,`2026-01-09 10:00:00,`R1,`3.00,`SUCCESS\n\
        总交易单数,总交易额,总退款金额\n`1,`0.00,`3.00";

    assert_eq!(brief(file), ["R1 9 3.00 CNY"]);
    assert_eq!(read(file).unwrap().1[0].contents, Contents::Refunds);

    let from_balance = file
        .replace("退款状态", "退款状态,返还手续费")
        .replace("SUCCESS", "SUCCESS,`0.02");
    assert_eq!(read(from_balance).unwrap().1[0].contents, Contents::BalanceRefunds);
}

#[test]
fn an_order_search_has_only_paid_orders_and_may_be_incomplete() {
    let file = "#起始日期：2026-01-01 00:00:00 终止日期：2026-01-28 23:59:59\n#交易金额合计：1笔，共7.00元,\n\n\
        交易时间,微信支付单号,商户订单号,交易状态,支付成功时间,交易金额(元)\n\
        2026-01-02 23:59:00,41\t,T1\t,买家已支付,2026-01-03 00:01:00,7.00\n\
        2026-01-02 10:00:00,,T2\t,待买家支付,,8.00";

    assert_eq!(brief(file), ["T1 3 7.00 CNY"]);
    assert_eq!(read(file).unwrap().1[0].periods[0].until, datetime!(2026-01-29 0:00 +8));
    assert!(doubt(file).contains("filtered"));
}

#[test]
fn a_reversal_has_its_own_kind_and_a_failed_refund_no_row() {
    let refund = wechat(&[Trade::refund(1, 250)]).text();
    let payment = wechat(&[Trade::payment(1, 250)]).text();

    assert_eq!(
        brief(refund.replace("REFUND", "REVOKED").replace("R1", "0")),
        ["Reversal T1 2 2.50 CNY"]
    );
    assert_eq!(brief(payment.replace("SUCCESS", "REVOKED")), ["Reversal T1 2 2.50 CNY"]);
    assert!(brief(refund.replace("PROCESSING", "FAIL")).is_empty());
}

#[test]
fn equal_refunds_without_numbers_stay_distinct_in_each_copy() {
    let file = alipay(&[Trade::refund(1, 250), Trade::refund(1, 250)])
        .text()
        .replace("R1", "");
    let rows = brief(file.replace(TIME, "2026-01-02 08:05:31"));

    assert_ne!(rows[0], rows[1]);
    assert_eq!(rows, brief(file.replace(TIME, "2026/1/2 8:05")));
}

#[test]
fn a_payment_without_a_trade_number_has_that_of_alipay() {
    let rows = read(alipay(&trades()).text().replace("T2", "")).unwrap().0;

    assert_eq!(rows[1].trade_no, trades()[1].id());
}

#[test]
fn a_month_without_rows_covers_its_stated_period() {
    let file = alipay(&[])
        .text()
        .replace("01月02日", "01月01日")
        .replace("01月03日", "02月01日");
    let period = read(file).unwrap().1[0].periods[0];

    assert_eq!(
        (period.since, period.until),
        (datetime!(2026-01-01 0:00 +8), datetime!(2026-02-01 0:00 +8))
    );
}

#[test]
fn a_comma_is_found_even_if_a_spreadsheet_has_dropped_the_last_cell() {
    let file = alipay(&trades()).text();
    let saved = file.replace(",绿茶\r", "\r").replace("绿茶", "绿茶,250克");

    assert_eq!(read(saved).unwrap(), read(file).unwrap());
}

#[test]
fn numbers_and_times_in_free_text_do_not_shift_columns() {
    for file in [wechat(&trades()).text(), alipay(&trades()).text()] {
        for text in ["1,2,3,4,5,6,7,8", "演出,2026-03-01 20:00", r#"{"a":1,"b":"c"}"#] {
            let changed = file.replace("绿茶", text);
            assert_eq!(read(changed).unwrap(), read(&file).unwrap(), "{text}");
        }
    }

    let file = alipay(&trades()).text().replace("R1", "71");
    assert_eq!(brief(file.replace(",,0.00\t", ",满1,000,0.00\t")), brief(&file));
}

#[test]
fn unmarked_numbers_are_doubted_only_after_a_conversion() {
    let numbered = |first, second| alipay(&trades()).text().replace("T1\t", first).replace("T2\t", second);

    assert_eq!(doubt(numbered("2026010212345670", "2026010212345671")), "");
    assert_eq!(doubt(numbered("17", "18")), "");
    assert_eq!(doubt(numbered("017", "118").replace("19.90", "19.9")), "");
    assert!(doubt(numbered("17", "18").replace("19.90", "19.9")).contains("leading zeros"));
}

#[test]
fn other_entries_of_an_archive_are_verified_or_reported() {
    let beside = |other: &str| doubt(zip(&[("汇总\x1b", other), ("明细", &alipay(&trades()).text())]));

    assert_eq!(beside(&overview()), "");
    assert_eq!(beside("账务流水号,业务流水号,商户订单号,商品名称"), "");
    assert!(beside(&overview().replace("22.40", "22.41")).contains("contradicts"));
    assert!(beside(&overview().replace("合计", "")).contains("incomplete"));
    assert!(beside("").contains("汇总\\u{1b}: the file is empty"));
}

#[test]
fn the_summary_of_an_archive_shows_whether_a_part_is_missing() {
    let [first, second, third] = trades().map(|trade| alipay(&[trade]).text());
    let overview = overview();
    let entries = [
        ("业务明细_1.csv", &first),
        ("业务明细_2.csv", &second),
        ("业务明细_3.csv", &third),
        ("业务明细(汇总).csv", &overview),
    ];
    let without = |index| {
        let mut entries = entries.to_vec();
        entries.remove(index);
        zip(&entries)
    };

    assert_eq!(brief(zip(&entries)), brief(alipay(&trades()).text()));
    assert_eq!(doubt(zip(&[("1.zip", zip(&entries)), ("2.zip", zip(&entries))])), "");
    assert_rejected(without(1), "交易订单总笔数 is 2");
    assert!(doubt(without(2)).contains("contradicts"));
    assert!(doubt(without(3)).contains("one part"));
}
