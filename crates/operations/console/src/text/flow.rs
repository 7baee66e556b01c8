//! Texts of the diagram on the system page.

use helpdesk::texts;

texts! {
    title: "Order flow", "订单流转";

    // Parts of the diagram, each with the unit of its figure.
    outbox: "Outbox", "发件箱";
    outbox_unit: "to be sent", "行待发送";
    lanes: "Lanes", "延迟队列";
    lanes_unit: "queued, by waiting time", "条消息，按等待时长";
    memory: "Buffered in memory", "内存中等待";
    memory_unit: "waiting for the deadline", "个订单等待到期";
    paid: "Paid", "已支付";
    parked: "Parked", "异常消息";
    parked_unit: "need attention", "条消息待处理";
    per_second: "per second, last minute or two", "每秒，最近一两分钟";

    // Notes below a figure.
    outbox_kinds(timeouts, events):
        "timeouts: {timeouts}, event rows: {events}",
        "超时消息 {timeouts}，事件行 {events}";
    oldest(age): "oldest: {age}", "最早：{age}前";
    due(count): "in the due queue: {count}", "到期队列：{count} 条消息";
    outdated: "old figure: no response now", "旧数据：当前无响应";

    // Longest wait in the lanes of a bar.
    within_minute: "up to 1 min", "1 分钟内";
    within_10_minutes: "up to 10 min", "10 分钟内";
    within_30_minutes: "up to 30 min", "30 分钟内";
    within_hour: "up to 1 h", "1 小时内";
    within_day: "up to 1 day", "1 天内";
    longer: "longer", "更长";

    // Reasons for a missing figure.
    unknown: "unknown", "未知";
    no_broker: "RabbitMQ is not configured for this process", "本进程未配置 RabbitMQ";
    no_lanes: "RabbitMQ shows no lanes to this process", "RabbitMQ 未向本进程显示延迟队列";
    no_count: "RabbitMQ is still counting", "RabbitMQ 仍在统计";
    no_worker: "No worker reports it", "没有 worker 上报";
    no_gateway: "No gateway: the shop records payments", "未配置支付网关：由商城记录支付";
    in_shop: "Orders are in the shop's service", "订单存储在商城服务中";
    in_shop_rows(count): "other rows: {count}", "其他行：{count}";

    // Marks of problems.
    mark_outbox: "backlog: over a minute old", "积压超过一分钟";
    mark_no_relay: "no relay is running", "relay 未运行";
    mark_no_worker: "no worker is running", "worker 未运行";
    mark_no_sweep: "no sweep is running", "兜底扫描未运行";
    mark_no_due_consumer: "due queue has no consumer", "到期队列没有消费者";
    mark_no_consumer: "queue has no consumer", "队列没有消费者";
    mark_stuck: "expired messages are stuck", "过期消息滞留";
    mark_paused: "closing is paused", "自动关单已暂停";
    mark_overdue(count): "past the deadline: {count}", "超时未关闭：{count}";
    mark_gateway(gateway): "{gateway}: failing, calls paused", "{gateway}：已熔断";
    mark_parked: "needs attention", "待处理";
}
