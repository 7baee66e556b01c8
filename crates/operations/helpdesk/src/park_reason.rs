//! Names of the reasons for which messages are parked.

use order::ParkReason;

use crate::Language;
use crate::texts;

/// Returns the name of the reason with this code. An unknown code is returned as it is.
#[must_use]
pub fn park_reason_name(code: &str, language: Language) -> &str {
    let texts = Texts::of(language);

    match code.parse() {
        Ok(reason) => texts.reason(reason),
        Err(_) => texts.dead_letter(code),
    }
}

texts! {
    reason(reason: ParkReason) -> &'static str {
        ParkReason::TooLarge => "Message too large", "消息过大";
        ParkReason::NotUtf8 => "Message is not text", "消息不是有效文本";
        ParkReason::NotCompressed => "Message cannot be decompressed", "消息无法解压";
        ParkReason::JavaSerialized => "Message is a Java object", "消息是 Java 序列化对象";
        ParkReason::NotJson => "Invalid message format", "消息格式有误";
        ParkReason::UnknownVersion => "Unsupported message version", "不支持的消息版本";
        ParkReason::NoOrders => "Message without orders", "消息中没有订单";
        ParkReason::TooManyOrders => "Too many orders in one message", "消息中的订单过多";
        ParkReason::MalformedEntry => "Invalid entry in a message", "消息中的条目格式有误";
        ParkReason::IllegalOrderId => "Invalid order ID", "订单 ID 无效";
        ParkReason::IllegalTimerId => "Invalid timer name", "定时器名称无效";
        ParkReason::IllegalCommand => "Invalid timer command", "定时器指令无效";
        ParkReason::UnknownKind => "Unsupported kind of timeout", "不支持的超时类型";
        ParkReason::Unroutable => "No queue for the message", "消息没有对应的队列";
        ParkReason::DeliveryLimit => "Processing failed repeatedly", "消息多次处理失败";
        ParkReason::UnknownOrder => "Order not found", "找不到订单";
        ParkReason::UnknownTimer => "Timer not found", "找不到定时器";
        ParkReason::UnexpectedTimer => "Kind of timer not configured", "定时器类型未配置";
        ParkReason::UnreadableOrder => "Order cannot be read", "无法读取订单";
        ParkReason::RefusedByDatabase => "Change was rejected", "更改被拒绝";
        ParkReason::StaysLocked => "Record locked or slow to change", "记录被锁定或更改超时";
        ParkReason::NotClosed => "Closing had no effect", "关单未生效";
        ParkReason::PaymentUnknown => "Trade not settled at the gateway", "无法在支付网关确认或关闭交易";
        ParkReason::PaymentMismatch => "Payment needs attention", "付款待处理";
        ParkReason::RefundedAtGateway => "Refunded outside Overdue", "已在支付网关另行退款";
        ParkReason::TradeMissing => "Trade missing at the gateway", "支付网关查不到原有交易";
        ParkReason::AccountGone => "Merchant account given up", "商户账户已弃用";
        ParkReason::IllegalTradeNo => "Invalid trade number", "商户单号无效";
        ParkReason::NothingToPay => "Order amount is zero", "订单金额为零";
        ParkReason::EventTooLarge => "Event too large", "事件过大";
        ParkReason::WebhookExhausted => "Webhook failed repeatedly", "Webhook 多次投递失败";
        ParkReason::WebhookRefused => "Webhook rejected", "Webhook 被拒收";
    }

    /// Returns the name of one of RabbitMQ's own reasons for a dead letter.
    dead_letter(code: &str) -> &str {
        "rejected" => "Message rejected by a consumer", "消息被消费者拒收";
        "expired" => "Message expired in its queue", "消息在队列中过期";
        "maxlen" => "Queue was full", "队列已满";
        _ => code, code;
    }
}
