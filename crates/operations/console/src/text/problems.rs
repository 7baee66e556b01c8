//! Problems of the deployment, described by their effect on the shop.

texts! {
    overdue: "Orders past their deadline, still pending: {}", "超时未关闭的订单：{}";
    paused: "Unpaid orders stay open until closing is resumed", "恢复自动关单之前，未支付订单不会关闭";
    parked: "Parked messages: {}", "异常消息：{}";
    gateway:
        "Calls to {} are failing, so its orders and refunds may be delayed",
        "调用{}持续失败，相关订单和退款可能延迟";
    endpoint: "Events do not reach the webhook {}; Overdue keeps trying", "事件无法送达 Webhook {}，Overdue 会继续重试";
    stopped: "The webhook {} is stopped, and receives no events", "Webhook {} 已停用，不会收到事件";
    timeouts: "Timeouts are sent with a delay, so orders may close late", "超时消息发送积压，订单可能延迟关闭";
    events: "Events for the shop have been waiting for over a minute", "发给商城的事件已积压超过一分钟";
    timers: "Timers that are due but have not fired: {}", "到期未触发的定时器：{}";
    stuck: "Messages are stuck in RabbitMQ, so orders may close late", "消息滞留在 RabbitMQ 中，订单可能延迟关闭";
    no_consumer: "Messages wait in RabbitMQ, but no process reads them", "RabbitMQ 中有消息等待，但没有进程处理";
    abandoned: "An action by {} was interrupted, and its result is unknown: {} {}", "{} 的操作被中断，结果未知：{} {}";
    role_missing:
        "A part of Overdue is not running, so orders may stay open",
        "Overdue 的部分组件未运行，订单可能无法按时关闭";
    versions_mixed: "Different versions of Overdue are running", "有多个不同版本的 Overdue 在运行";
    log_incomplete: "Lines are missing from Overdue's log", "Overdue 的部分日志已丢失";
    loop_stopped: "A background task of Overdue is making no progress", "Overdue 有后台任务停滞";
    silent_process: "A process of Overdue has stopped reporting", "有 Overdue 进程已停止上报状态";
    other_process: "A process of Overdue has a problem", "有 Overdue 进程出现问题";
}
