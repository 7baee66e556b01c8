//! Texts of the start page.

use helpdesk::texts;

texts! {
    all_clear: "Nothing needs attention", "没有待处理的问题";
    unknown: "Some data cannot be read, so problems may be missing here", "部分数据无法读取，这里可能遗漏问题";
    no_broker:
        "No order or payment needs attention. This console cannot check RabbitMQ.",
        "没有需要处理的订单或付款。本控制台无法检查 RabbitMQ。";
    unreconciled: "Nothing is waiting, but some statements are unchecked", "暂无待处理问题，但部分账单尚未核对";
    review: "Review all", "查看全部";
    faults: "For your administrator", "请联系管理员处理";
    old_data: "This data cannot be read now. Any figures below are old.", "当前无法读取这些数据，下方如有数字则为旧数据。";

    // Results.
    today: "Today", "今天";
    month: "Last 30 days", "最近 30 天";
    closed: "Orders closed", "已关闭订单";
    closed_help: "Unpaid orders that Overdue closed.", "由 Overdue 关闭的未支付订单。";
    recovered: "Payments recovered", "已补回支付";
    recovered_help: "Missed payments that Overdue recorded.", "由 Overdue 主动查到并入账的漏单支付。";
    refunded: "Refunds", "已退款";
    refunded_help: "Completed refunds that Overdue requested.", "由 Overdue 发起且已完成的退款。";
    uncounted(time):
        "May be incomplete before {time}, when an older version ran.",
        "{time} 之前运行过旧版本，统计可能不完整。";
    pruned(time):
        "May be incomplete before {time}, because old orders are deleted.",
        "旧订单会被清理，{time} 之前的统计可能不完整。";
    results: "Results", "处理结果";
    dry_run:
        "During a dry run, Overdue does not close orders, recover payments or refund them.",
        "试运行期间，Overdue 不会关闭订单、补回支付或退款。";
    dry_run_report: "See what it would have done", "查看正式运行时会如何处理";

    // Reconciliation.
    no_gateway: "No payment gateway is in use, so no statements are compared.", "未使用支付网关，没有可核对的账单。";
    last_day(day): "Last compared statement: {day}", "最近核对的账单：{day}";
    no_day: "No statement has been compared yet.", "尚未核对任何账单。";
    no_verified_day: "No day is verified yet. “All days” has the reasons.", "尚无核实完毕的日期，原因见“全部日期”。";
    behind: "The daily reconciliation is behind.", "每日对账进度滞后。";
    off: "The daily reconciliation is off.", "每日对账未开启。";
    paused: "The daily reconciliation does not run during a dry run.", "试运行期间不进行每日对账。";
    unsupported: "This gateway has no statements.", "该支付网关不提供账单。";
    unverified(days): "Days of the last 30 that are not verified: {days}", "最近 30 天中有 {days} 天未能核实";
}
