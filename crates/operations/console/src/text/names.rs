//! Names for the codes in heartbeats. Another version may report other codes, which are shown as they are.

use helpdesk::Language;

/// Returns the name of a kind of call to a gateway.
pub(crate) fn call(code: &str, language: Language) -> &str {
    match code {
        "query" => language.choose("query", "查单"),
        "close" => language.choose("close", "关闭交易"),
        "refund" => language.choose("refund", "申请退款"),
        "refund query" => language.choose("refund query", "查询退款"),
        _ => code,
    }
}

/// Returns the name of a counter of a process.
pub(crate) fn counter(code: &str, language: Language) -> &str {
    match code {
        "relayed" => language.choose("timeouts published", "已发布超时消息"),
        "announced" => language.choose("events published", "已发布事件"),
        "relay_failures" => language.choose("relay failures", "发布失败"),
        "closed" => language.choose("orders closed", "已关闭订单"),
        "paid" => language.choose("orders found paid", "查单发现已支付"),
        "paid_by_notification" => language.choose("paid by notification", "经通知确认支付"),
        "late_payments" => language.choose("late payments", "逾期付款"),
        "fired" => language.choose("timers fired", "已触发定时器"),
        "parked" => language.choose("messages parked", "异常消息"),
        "waits" => language.choose("waits for a server", "等待服务器恢复"),
        "gateway_calls" => language.choose("gateway calls", "支付网关调用"),
        "gateway_faults" => language.choose("gateway errors", "支付网关错误"),
        "refunds_arrived" => language.choose("refunds completed", "退款成功"),
        "steps_left_out" => language.choose("steps not recorded", "未记录的步骤"),
        "log_lines_dropped" => language.choose("log lines dropped", "丢弃的日志行"),
        _ => code,
    }
}
