//! Texts of the charts on the system page.

use helpdesk::texts;

texts! {
    title: "Over time", "趋势";
    hour: "last hour", "最近一小时";
    day: "last day", "最近一天";
    month: "last 31 days", "最近 31 天";
    orders: "Orders per minute", "每分钟订单数";
    paid: "Paid", "已支付";
    closed_per_minute: "Closed per minute", "每分钟关闭";
    paid_per_minute: "Paid per minute", "每分钟支付";
    delay: "Delay after the deadline", "关单延迟";
    parked: "Parked messages", "异常消息";
    outbox: "Rows in the outbox", "发件箱行数";
    highest(series, value, time): "{series}: at most {value}, at {time}", "{series}：最高 {value}，时间 {time}";
    help_of_minutes: "One point per minute.", "每分钟一个点。";
    help_of_intervals(interval):
        "One point per {interval}, with the average of the orders and the largest backlogs.",
        "每 {interval}一个点，订单数取平均值，积压取最大值。";
    help_of_marks: "A ring is an incomplete value. Grey means no data.", "圆圈表示尚未统计完的数值，灰色表示没有数据。";
    help_of_paid:
        "Payments that your shop records itself count only with the event `order.paid`.",
        "商城自行记录的支付，仅在写入 `order.paid` 事件时计入。";
    recovered(count, amounts):
        "Payments recovered by a gateway query in this period: {count} ({amounts}).",
        "此期间通过主动查单补回的支付：{count} 笔（{amounts}）。";
    values: "Values as a table", "数值表格";
    incomplete: "incomplete", "未统计完";
}
