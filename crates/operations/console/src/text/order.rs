//! Labels of an order's page. The crate `helpdesk` has the sentences about its state.

use helpdesk::texts;

texts! {
    invalid_id: "No order has this ID.", "没有此 ID 的订单。";
    search: "Search for this number", "搜索此号码";
    other_match(id, fields): "Another order has {id} as its {fields}.", "另一个订单的{fields}也是 {id}。";
    amount_due: "Order amount", "订单金额";
    refunded: "Refunded", "已退款金额";
    status: "Order status", "订单状态";
    id: "Order ID", "订单 ID";
    refund_no(number): "Refund {number}", "退款单号 {number}";
    step: "What to do", "处理建议";
    open_parked: "Open the parked message", "查看异常消息";
    change_in_shop:
        "To cancel the order or allow more time to pay, use the shop's own system.",
        "如需取消订单或延长支付时间，请到商城后台操作。";
    check_help: "Asks the gateway now whether the customer has paid.", "立即向支付网关查询顾客是否已付款。";
    history: "History", "订单动态";
    stored_text: "Record:", "原始记录：";

    // Technical details.
    machinery: "Technical details: messages, queries and timers", "技术细节：消息、查单与定时器";
    next: "Expected steps", "预计步骤";
    trail: "Log", "日志";
    history_help:
        "Under high load, some steps are not recorded. Steps are kept for a week.",
        "高负载时部分步骤不会记录。步骤保留一周。";
    next_outbox:
        "The relay publishes the timeout message from the outbox.",
        "relay 将从发件箱发布超时消息。";
    next_outbox_events(count): "Events that wait for the relay: {count}", "等待 relay 发布的事件：{count} 个";
    next_lane:
        "A worker receives the timeout message and buffers the order until its deadline.",
        "worker 收到超时消息，在内存中等待订单到期。";
    next_hop(lane): "The timeout message moves to the lane {lane}.", "超时消息进入延迟队列 {lane}。";
    next_due: "The deadline passes: an unpaid order closes.", "支付截止：未支付则关闭订单。";
    next_sweep: "If the timeout message was lost, the sweep closes the order.", "若超时消息丢失，由兜底扫描关闭订单。";
    next_query_at_deadline(trade, gateway):
        "Payment {trade} at {gateway} is open: the gateway is queried before the order closes.",
        "支付 {trade}（{gateway}）尚未完结：关闭订单前先向支付网关查单。";
    next_no_refunder: "No worker is running, so no refund proceeds.", "没有 worker 在运行，退款不会继续。";
    next_query(trade, gateway):
        "Payment {trade} at {gateway} is still open: the gateway is queried again.",
        "支付 {trade}（{gateway}）仍未完结，将再次查单。";
    next_refund_request(trade, amount, gateway):
        "Payment {trade} is being refunded ({amount}): the refund is requested at {gateway}.",
        "支付 {trade} 正在退款（{amount}）：将向 {gateway} 申请退款。";
    next_refund_query(trade, amount, gateway):
        "Payment {trade} is being refunded ({amount}): {gateway} is queried until the money has arrived.",
        "支付 {trade} 正在退款（{amount}）：将持续向 {gateway} 查询，直至退款到账。";
    next_timer(timer): "Timer {timer} fires.", "定时器 {timer} 触发。";
    next_no_relay: "No relay is running, so nothing is published.", "没有 relay 在运行，消息不会发布。";
    history_created: "order created", "创建订单";
    history_relayed: "timeout message published", "发布超时消息";
    history_announced: "event published", "发布事件";
    history_received: "received by a worker", "worker 收到超时消息";
    history_forwarded: "forwarded by a worker", "worker 转发";
    history_queried: "gateway queried", "向支付网关查单";
    history_blocked: "postponed", "暂缓处理";
    history_notified: "payment notification", "支付通知";
    history_refund: "refund", "退款";
    history_delivered: "webhook delivered", "Webhook 投递成功";
    history_undelivered: "webhook failed", "Webhook 投递失败";
    history_deadline_moved: "deadline changed", "修改截止时间";
    history_paid: "paid", "已支付";
    history_cancelled: "cancelled", "已取消";
    history_closed: "closed", "已关闭";
    history_pending: "reopened", "重新打开";
    history_refund_recorded: "refund recorded", "登记退款";
    history_refund_succeeded: "refund succeeded", "退款成功";
    history_entry_opened: "problem opened", "列为待处理问题";
    history_resolved: "problem ended", "问题已结束";
    history_trade_not_found: "trade not found at the gateway", "支付网关查无此交易";
    history_timer_armed: "timer armed", "设置定时器";
    history_timer_fired: "timer fired", "定时器已触发";
    history_timer_cancelled: "timer cancelled", "定时器已取消";
    history_parked: "message parked", "转为异常消息";
    history_requeued: "parked message requeued", "异常消息已重新投递";
    history_dropped: "parked message dropped", "异常消息已丢弃";
    history_unclassified: "unclassified", "未分类";
}
