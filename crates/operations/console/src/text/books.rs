//! Texts of the pages for bookkeepers: payments, refunds and reconciled days.

use helpdesk::texts;
use store::money::{CurrentOutcome, RecordStatus};

texts! {
    first_day: "From", "开始日期";
    last_day: "to", "结束日期";
    outcome_title: "Outcome", "处理结果";
    all_outcomes: "All outcomes", "全部结果";
    all_gateways: "All gateways", "全部支付网关";
    download: "Download as CSV", "下载 CSV";
    total(total): "Payments: {total}", "付款：{total}";
    scope:
        "These are the payments that Overdue has seen, with their amounts before refunds. Unknown payments from \
         statements are on the page Reconciliation. The CSV file has times in UTC.",
        "此处是 Overdue 已知的付款，金额未扣除退款。账单中的未知付款见对账页面。CSV 文件中的时间为 UTC。";
    pruned(time):
        "Payments before {time} may be missing, because old orders are deleted.",
        "旧订单会被清理，{time} 之前的付款可能不完整。";
    invalid_filter:
        "Choose an outcome from the list, and enter two days such as 2026-11-01, the earlier one first.",
        "请从列表中选择处理结果，并按 2026-11-01 的格式填写日期，开始日期不能晚于结束日期。";
    too_many:
        "The payments cannot be listed here. Choose a shorter period, or use `overdue payments list`.",
        "无法在此列出这些付款。请缩短时间范围，或使用 `overdue payments list`。";

    outcome(outcome: &CurrentOutcome) -> &'static str {
        CurrentOutcome::Applied => "recorded", "已入账";
        CurrentOutcome::Refunded => "refunded", "已退款";
        CurrentOutcome::Refunding => "being refunded", "退款中";
        CurrentOutcome::LeftToShop => "left to the shop", "由商城处理";
        CurrentOutcome::Operator => "needs attention", "待处理";
        CurrentOutcome::Deciding => "being checked", "核对中";
        CurrentOutcome::Unknown => "unexplained", "去向不明";
    }

    refund_state(status: &RecordStatus) -> &'static str {
        RecordStatus::Requested => "not accepted yet", "待受理";
        RecordStatus::Processing => "processing", "退款中";
        RecordStatus::Refunded => "refunded", "退款成功";
        RecordStatus::NeedsOperator => "needs attention", "待处理";
        RecordStatus::Resolved(_) => "resolved", "已处理";
    }

    agrees: "agrees", "一致";
    differs: "differs", "有差异";
    not_verified: "not verified", "未核实";
    open_differences: "Open differences", "未处理的差异";
    no_days: "No statement has been compared yet. The start page has the reason.", "尚未核对任何账单，原因见首页。";
    day_zone:
        "These days end at midnight in Beijing if you use WeChat Pay or Alipay, and otherwise in UTC.",
        "使用微信支付或支付宝时，账单日按北京时间划分，否则按 UTC 划分。";
    all_days: "All days", "全部日期";
    no_differences: "No difference is on record for this day.", "当天没有差异记录。";
    more_differences(count): "Only the first {count} differences are listed.", "仅列出前 {count} 条差异。";
    reference: "Payment, order or refund", "付款、订单或退款";
    unknown_payment: "Unknown payment in a statement", "账单中的未知付款";
    open: "open", "未处理";
    ended: "resolved", "已处理";
}
