//! Problems of the deployment, described by their effect on the shop.

use helpdesk::texts;

texts! {
    overdue(count): "Orders past their deadline, still pending: {count}", "超时未关闭的订单：{count}";
    paused: "Unpaid orders stay pending until closing is resumed", "恢复自动关单之前，未支付订单不会关闭";
    parked(count): "Parked messages: {count}", "异常消息：{count}";
    gateway(gateway):
        "Calls to {gateway} are failing, so its orders and refunds may be delayed",
        "调用{gateway}持续失败，相关订单和退款可能延迟";
    endpoint(endpoint):
        "Events do not reach the webhook {endpoint}; Overdue keeps trying",
        "事件无法送达 Webhook {endpoint}，Overdue 会继续重试";
    stopped(endpoint):
        "The webhook {endpoint} is stopped, and receives no events",
        "Webhook {endpoint} 已停用，不会收到事件";
    timeouts: "Timeouts are sent with a delay, so orders may close late", "超时消息发送积压，订单可能延迟关闭";
    events: "Events for the shop have been waiting for over a minute", "发给商城的事件已积压超过一分钟";
    timers(count): "Timers that are due but have not fired: {count}", "到期未触发的定时器：{count}";
    stuck: "Messages are stuck in RabbitMQ, so orders may close late", "消息滞留在 RabbitMQ 中，订单可能延迟关闭";
    no_consumer: "Messages wait in RabbitMQ, but no process reads them", "RabbitMQ 中有消息等待，但没有进程处理";
    abandoned(operator, action, subject):
        "An action by {operator} was interrupted, and its result is unknown: {action} {subject}",
        "{operator} 的操作被中断，结果未知：{action} {subject}";
    role_missing:
        "A part of Overdue is not running, so orders may stay pending",
        "Overdue 的部分组件未运行，订单可能无法按时关闭";
    versions_mixed: "Different versions of Overdue are running", "有多个不同版本的 Overdue 在运行";
    log_incomplete: "Lines are missing from Overdue's log", "Overdue 的部分日志已丢失";
    loop_stopped: "A background task of Overdue is making no progress", "Overdue 有后台任务停滞";
    silent_process: "A process of Overdue has stopped reporting", "有 Overdue 进程已停止上报状态";
    other_process: "A process of Overdue has a problem", "有 Overdue 进程出现问题";
}
