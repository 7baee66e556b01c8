//! The sentences that sum up a report. They are escaped for a terminal.

use std::collections::BTreeMap;

use gateway_statements::Period;
use shop_types::{GatewayName, Provider};
use support::language::Language;
use support::plural::counted;
use support::{both, localized};
use terminal::output::escape;
use time::macros::format_description;
use time::{Duration, OffsetDateTime, Time};

use super::fields::money;
use crate::{Gap, ItemKind, ItemTotal, Report, Verdict};

/// Number and open amount of some items.
pub(crate) struct Sum {
    pub(crate) count: u64,
    /// Amount per currency, such as `32.00 CNY and 5.00 EUR`.
    pub(crate) amounts: String,
}

impl Sum {
    pub(crate) fn of(report: &Report, language: Language, includes: impl Fn(&ItemTotal) -> bool) -> Self {
        let mut count = 0;
        let mut sums = BTreeMap::<&str, i64>::new();
        for (total, tally) in report.items.totals().iter().filter(|(total, _)| includes(total)) {
            let sum = sums.entry(&total.currency).or_default();
            *sum = sum.saturating_add(tally.amount_minor);
            count += tally.count;
        }

        let amounts: Vec<_> = sums
            .iter()
            .map(|(currency, sum)| money(*sum, currency).readable())
            .collect();
        Self {
            count,
            amounts: escape(&amounts.join(&localized!(language, " and ", " 和 "))),
        }
    }
}

/// Returns a line per gateway with the periods whose statements were read.
pub fn coverage(report: &Report, language: Language) -> Vec<String> {
    if report.periods.is_empty() {
        return vec![localized!(language, "No statement was read.", "没有读取到任何账单。")];
    }

    let line = |(gateway, periods): (&String, &Vec<Period>)| {
        let periods: Vec<_> = periods.iter().map(|period| period_text(*period, language)).collect();
        let (gateway, periods) = (escape(gateway), periods.join(", "));
        localized!(
            language,
            "Statements of {gateway}: {periods}",
            "{gateway} 的账单：{periods}"
        )
    };
    report.periods.iter().map(line).collect()
}

/// Returns the amount that customers paid for cancelled or unpaid orders, and the reasons why it may differ.
pub(crate) fn headline(report: &Report, language: Language) -> Vec<String> {
    let kinds = [ItemKind::PaidButCancelled, ItemKind::PaidButUnpaid];
    let amounts = |includes: &dyn Fn(&ItemTotal) -> bool| {
        let sum = Sum::of(report, language, includes);
        (sum.count > 0).then_some(sum.amounts)
    };
    let found = amounts(&|total| kinds.contains(&total.kind) && total.is_verified);
    let possible = amounts(&|total| kinds.contains(&total.kind) && !total.is_verified);

    let mut lines = vec![match (found, possible) {
        (None, None) => both!(
            "These statements show no unrefunded payment for an order that is cancelled or unpaid.",
            "这些账单中，已取消或未付款的订单没有尚未退回的付款。",
        ),
        (None, Some(possible)) => both!(
            "Customers may have paid {possible} for orders that are cancelled or unpaid; this is not verified.",
            "顾客可能为已取消或未付款的订单支付了 {possible}；此金额未经核实。",
        ),
        (Some(found), None) => both!(
            "Customers paid {found} for orders that are cancelled or unpaid.",
            "顾客为已取消或未付款的订单支付了 {found}。",
        ),
        (Some(found), Some(possible)) => both!(
            "Customers paid {found} for orders that are cancelled or unpaid; another {possible} is not verified.",
            "顾客为已取消或未付款的订单支付了 {found}；另有 {possible} 未经核实。",
        ),
    }];
    if let Some(unknown) = amounts(&|total| total.kind == ItemKind::UnknownPayment) {
        lines.push(both!(
            "This excludes {unknown} for which no order was found.",
            "其中不含找不到订单的 {unknown}。",
        ));
    }
    if report.matches_nothing() {
        lines.push(both!(
            "No payment matches any order: check the merchant account, and `trades` in a shop file.",
            "没有任何付款能匹配到订单：请检查商户账户，以及配置文件中的 `trades`。",
        ));
    }
    if kinds.iter().any(|kind| report.items.has_unqueried(*kind)) {
        lines.push(both!(
            "Refunds after these statements are not verified, and would lower the amount.",
            "这些账单之后的退款未经核实；如有退款，实际金额会更低。",
        ));

        let is_wechat = |total: &ItemTotal| GatewayName(&total.gateway).provider() == Some(Provider::Wechat);
        lines.extend(
            amounts(&|total| kinds.contains(&total.kind) && is_wechat(total)).map(|_| {
                both!(
                    "So would refunds from the available balance, which only WeChat Pay's bill RECHARGE_REFUND lists.",
                    "可用余额退款同理，它只出现在微信支付的充值退款账单（RECHARGE_REFUND）中。",
                )
            }),
        );
    }
    if let count @ 1.. = report.resolved {
        let rows = counted(count, "row");
        lines.push(both!(
            "The report omits {rows} that an operator has resolved.",
            "报告未列出已由人工处理的 {count} 条记录。",
        ));
    }

    lines.iter().map(|line| line.get(language).to_owned()).collect()
}

/// Returns the list of the parts that were not covered, with its heading.
pub fn gaps(report: &Report, language: Language) -> Vec<String> {
    let heading = report
        .gaps
        .first()
        .map(|_| localized!(language, "Not covered:", "未核对的部分："));
    let lines = report.gaps.iter().map(|gap| gap_line(gap, language));

    heading.into_iter().chain(lines).collect()
}

fn gap_line(gap: &Gap, language: Language) -> String {
    let period = gap.period.map(|period| period_text(period, language));
    let scope = Vec::from_iter(gap.gateway.iter().cloned().chain(period)).join(", ");
    let reason = gap.reason.get(language);

    escape(&if scope.is_empty() {
        format!("- {reason}")
    } else {
        localized!(language, "- {scope}: {reason}", "- {scope}：{reason}")
    })
}

/// Returns the last line of the report.
pub fn verdict(report: &Report, language: Language) -> String {
    let count = |includes: fn(&ItemTotal) -> bool, noun| {
        let count = Sum::of(report, language, includes).count;
        (count, counted(count, noun))
    };
    let (found, differences) = count(
        |total| total.is_verified && total.kind != ItemKind::UnknownPayment,
        "difference",
    );
    let (unverified, rows) = count(|total| !total.is_verified, "row");
    let (unknown, payments) = count(|total| total.kind == ItemKind::UnknownPayment, "unknown payment");

    let result = match report.verdict() {
        Verdict::Differs => both!("{differences} found", "发现 {found} 处差异"),
        Verdict::Incomplete => both!(
            "incomplete, because a statement is missing or a query has failed",
            "对账未完成，因为缺少账单或查询失败",
        ),
        Verdict::NotVerified if unverified > 0 => both!(
            "no difference found, but {rows} could not be verified",
            "未发现差异，但有 {unverified} 条记录无法核实",
        ),
        Verdict::NotVerified => both!(
            "no difference found, but this is not verified",
            "未发现差异，但此结论未经核实"
        ),
        Verdict::Agrees if unknown > 0 => both!(
            "the statements agree with the orders, apart from {payments}",
            "除 {unknown} 笔交易号未知的付款外，账单与订单一致",
        ),
        Verdict::Agrees => both!("the statements agree with the orders", "账单与订单一致"),
    };

    let result = result.get(language);
    if report.gaps.is_empty() {
        localized!(language, "Result: {result}.", "结果：{result}。")
    } else {
        localized!(
            language,
            "Result: {result}. Some parts were not covered.",
            "结果：{result}。有部分内容未核对。"
        )
    }
}

/// Returns whole days as the first and the last date, and any other period with its times.
fn period_text(period: Period, language: Language) -> String {
    let since = period.since;
    let until = period.until.checked_to_offset(since.offset()).unwrap_or(period.until);
    if since.time() != Time::MIDNIGHT || until.time() != Time::MIDNIGHT {
        let (since, until) = (time_text(since), time_text(until));
        return localized!(language, "{since} until {until}", "{since} 至 {until}");
    }

    let (first, zone) = (since.date(), zone_text(since));
    let last = until.date().saturating_sub(Duration::DAY);
    if first == last {
        format!("{first} ({zone})")
    } else {
        localized!(
            language,
            "{first} through {last} ({zone})",
            "{first} 至 {last} ({zone})"
        )
    }
}

/// Returns a time to the minute, with its zone.
pub(crate) fn time_text(time: OffsetDateTime) -> String {
    format!(
        "{} {:02}:{:02} {}",
        time.date(),
        time.hour(),
        time.minute(),
        zone_text(time)
    )
}

fn zone_text(time: OffsetDateTime) -> String {
    if time.offset().is_utc() {
        return "UTC".to_owned();
    }

    time.format(format_description!("UTC[offset_hour sign:mandatory]:[offset_minute]"))
        .unwrap_or_default()
}
