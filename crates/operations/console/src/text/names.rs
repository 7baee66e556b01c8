//! Names for codes, such as those in heartbeats. Another version may report other codes, which are shown as they are.

use helpdesk::texts;

texts! {
    /// Returns the name of a kind of call to a gateway.
    call(code: &str) -> &str {
        "query" => "query", "查单";
        "close" => "close", "关闭交易";
        "refund" => "refund", "申请退款";
        "refund query" => "refund query", "查询退款";
        _ => code, code;
    }

    /// Returns the name of a counter of a process.
    counter(code: &str) -> &str {
        "relayed" => "timeouts published", "已发布超时消息";
        "announced" => "events published", "已发布事件";
        "relay_failures" => "relay failures", "发布失败";
        "closed" => "orders closed", "已关闭订单";
        "paid" => "orders found paid", "查单发现已支付";
        "paid_by_notification" => "paid by notification", "经通知确认支付";
        "late_payments" => "late payments", "逾期付款";
        "fired" => "timers fired", "已触发定时器";
        "parked" => "messages parked", "异常消息";
        "waits" => "waits for a server", "等待服务器恢复";
        "gateway_calls" => "gateway calls", "支付网关调用";
        "gateway_faults" => "gateway errors", "支付网关错误";
        "refunds_arrived" => "refunds completed", "退款成功";
        "steps_left_out" => "steps not recorded", "未记录的步骤";
        "log_lines_dropped" => "log lines dropped", "丢弃的日志行";
        _ => code, code;
    }

    /// Returns the name of a unit of time.
    unit(symbol: &str) -> &str {
        "ms" => symbol, "毫秒";
        "s" => symbol, "秒";
        "min" => symbol, "分钟";
        "h" => symbol, "小时";
        "d" => symbol, "天";
        _ => symbol, symbol;
    }
}
