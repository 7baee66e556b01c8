//! Advice on parked messages and payments, and the rules of the audit. Their English texts come from the crates that
//! define them.

use order::ParkReason;
use store::OperatorReason;

use super::Language;

/// Returns what an operator should do about a message that was parked for this reason. The text is empty for unknown
/// reasons, which include RabbitMQ's own, such as `rejected`.
pub(crate) fn advice(reason: &str, language: Language) -> &'static str {
    let Ok(reason) = reason.parse::<ParkReason>() else {
        return "";
    };

    match language {
        Language::English => reason.advice(),
        Language::Chinese => chinese(reason),
    }
}

fn chinese(reason: ParkReason) -> &'static str {
    match reason {
        ParkReason::TooLarge
        | ParkReason::NotUtf8
        | ParkReason::NotCompressed
        | ParkReason::NotJson
        | ParkReason::NoOrders
        | ParkReason::TooManyOrders
        | ParkReason::IllegalOrderId
        | ParkReason::IllegalTimerId
        | ParkReason::IllegalCommand => "修复发布方并由其重新发布，然后丢弃此异常消息。",
        ParkReason::UnknownVersion | ParkReason::MalformedEntry => {
            "如果消息体是商城自有的对象，在 worker 的 OVERDUE_ORDER_ID_FIELD 中配置订单号字段，然后重新投递；\
             否则修复发布方并由其重新发布，再丢弃此异常消息。"
        }
        ParkReason::JavaSerialized => {
            "让发布方以文本发送订单号（Spring：convertAndSend(exchange, key, id.toString())）并重新发布，\
             然后丢弃此异常消息。"
        }
        ParkReason::UnknownKind => {
            "部署支持该类型的版本，然后重新投递；如果类型拼写错误，修复发布方并由其重新发布，再丢弃此异常消息。"
        }
        ParkReason::Unroutable => "运行 overdue topology declare，或修正发布方路由键中的延迟队列，然后重新投递。",
        ParkReason::DeliveryLimit => "在 worker 日志中查找崩溃原因，修复后重新投递。",
        ParkReason::UnknownOrder => "确认订单是否已提交到数据库：已提交则重新投递，否则丢弃。",
        ParkReason::UnknownTimer => "确认定时器是否已设置（overdue timer show）：待触发则重新投递，否则丢弃。",
        ParkReason::UnexpectedTimer => {
            "在所有进程的 OVERDUE_TIMER_KINDS 中加入该类型，然后重新投递；如果是拼写错误，设置正确的定时器，\
             取消此定时器（overdue timer cancel），再丢弃异常消息。"
        }
        ParkReason::UnreadableOrder | ParkReason::RefusedByDatabase => "修正详情中指出的数据行，然后重新投递。",
        ParkReason::StaysLocked => "找到锁住该订单或其库存的会话，或执行过慢的触发器，处理后重新投递。",
        ParkReason::NotClosed => "找到阻止该行更新的触发器或策略，处理后重新投递。",
        ParkReason::PaymentUnknown => {
            "查看支付网关上的交易和历次尝试。如果网关拒绝关单，请根据详情中的原因在网关上结束该交易。然后重新投递。"
        }
        ParkReason::PaymentMismatch => {
            "如果付款来自未配置的应用，在所有进程的 OVERDUE_WECHAT_APPID 中加入该应用，然后重新投递；\
             否则在“退款”页接受该付款，或退还给顾客。"
        }
        ParkReason::RefundedAtGateway => "取消订单，并在“退款”页将该笔退款标记为已处理。",
        ParkReason::AccountGone => {
            "在该商户账户的记录中查找这笔付款：已付款则延长订单的支付期限并将其标记为已支付，否则取消订单（overdue \
             order cancel）。"
        }
        ParkReason::TradeMissing => {
            "运行 overdue doctor：凭据可能属于其他账户或模式。若交易号有误，将 payments 表中该行设为 state = \
             'closed'，插入正确的行。然后重新投递。"
        }
        ParkReason::IllegalTradeNo => "将 payments 表中错误的行设为 state = 'closed'，插入正确的行，然后重新投递。",
        ParkReason::NothingToPay => {
            "将订单标记为已支付或取消订单，然后丢弃此异常消息；或修正订单的金额或支付网关，然后重新投递。"
        }
        ParkReason::EventTooLarge => "缩短事件内容，人工通知订阅方，然后丢弃此异常消息。",
        ParkReason::WebhookExhausted => "确认端点恢复正常，然后重新投递（overdue parked requeue --endpoint NAME）。",
        ParkReason::WebhookRefused => "在端点日志中查找拒收原因，修复后重新投递，或丢弃。",
    }
}

/// Returns what an operator should do about a payment.
pub(crate) fn payment_advice(reason: OperatorReason, language: Language) -> &'static str {
    if language == Language::English {
        return reason.advice();
    }

    match reason {
        OperatorReason::SharedTransaction => "在支付网关核实这笔交易属于哪个订单，修正另一个订单，然后标记为已处理。",
        OperatorReason::RefundedAtGateway => {
            "如有余额，请接受或在支付网关退还；如已全额退款且订单没有其他付款，请取消订单，然后标记为已处理。"
        }
        OperatorReason::InvalidReport => "在支付网关查询这笔付款并检查商户配置，然后接受或退还。",
        OperatorReason::WrongAmount => "请先不要发货。接受或退还这笔付款；如果订单已标记为已支付，退还前请先取消订单。",
        OperatorReason::UnknownOrder => "如果这笔付款属于其他系统，标记为已处理；否则请退还。",
        OperatorReason::MissedByShop => "在商城中将订单标记为已支付，并检查支付回调；或退还付款，订单随后关闭。",
        OperatorReason::UnclassifiedOrder => {
            "请在商城中将订单标记为已支付，或把它的状态加入商城配置文件的 `paid`。如果订单已取消，请退还这笔付款。"
        }
        OperatorReason::OlderThanOrder => "如果属于更早的订单或其他系统，请标记为已处理：退还会把钱退给那位顾客。",
        OperatorReason::PaidAfterClose => {
            "订单的库存、优惠券和积分已经退回。请重新扣减后标记为已处理，或取消订单并退款。"
        }
        OperatorReason::JointPayment => {
            "如果没有订单使用这笔合并付款，请退还；否则在支付网关退还多余部分，然后标记为已处理。"
        }
        OperatorReason::UnclearSurplus => "查明商城记录的是哪一笔付款，然后退还另一笔。",
        OperatorReason::BeforeStart => "如果顾客已得到补偿，标记为已处理；否则请退还这笔付款。",
        OperatorReason::OtherPayment => "如果订单已通过其他方式支付，请退还；如果这是唯一的付款，标记为已处理。",
        OperatorReason::CancelledByShop => {
            "除非商城已补偿，否则请退还。如果订单其实已支付，请修正商城文件中的 paid，然后标记为已处理。"
        }
        OperatorReason::Undecided => "修复日志或该订单异常消息中指出的错误并重新投递，此条目随后自动结束。",
        OperatorReason::RefundFailed => "排除问题后重试退款；或在支付网关手动退款，然后标记为已处理。",
        OperatorReason::RefundReversed => {
            "款项已被退回。除非支付网关正在向顾客索取新的银行账户，否则请用其他方式退给顾客，然后标记为已处理。"
        }
        OperatorReason::AuthorizationCancelled => {
            "请不要发货：该笔预授权已无法扣款。通知顾客；若订单已标记为已支付，请取消订单，然后标记为已处理。"
        }
        OperatorReason::KeptPaymentChanged => {
            "如果这已是订单唯一的付款，请接受；仅当订单已取消或已通过其他方式支付时才退还。"
        }
        OperatorReason::SurplusUnverified => {
            "请在商城核对订单，在支付网关核对其付款。如果订单需要这笔付款，确认订单已支付后标记为已处理；否则请退还。"
        }
        OperatorReason::SurplusNow => "请退还这笔付款；如果顾客已得到补偿，标记为已处理即可。",
        OperatorReason::CancelledAgain => "请确认库存只退回了一次，且顾客已收到退款，然后标记为已处理。",
        OperatorReason::FoundInStatement | OperatorReason::AssignedByOperator => {
            "请在商城中查看订单，并在支付网关查看它的其他付款。如果订单需要这笔付款，请接受；如果已补偿顾客，请标记为已处理；否则请退还这笔付款。"
        }
        OperatorReason::JointInStatement => {
            "请在商城中查看这笔付款的所有订单，更正订单或在支付网关退回多付的金额，然后标记为已处理。"
        }
        OperatorReason::PaymentMissing => {
            "请暂勿发货。如果订单并未通过其他方式付款，请取消订单或重新收款，然后标记为已处理。"
        }
        OperatorReason::RefundMissing => {
            "请在支付网关查看这笔付款。如果顾客尚未收到退款，请在网关退款，然后标记为已处理。"
        }
        OperatorReason::PaidAfterRefund => "请不要发货。在商城中取消订单或重新收款，核对库存，然后标记为已处理。",
    }
}

/// Returns a rule of the audit in the user's language. `english` is the rule as the audit reports it.
pub(crate) fn check_rule<'a>(name: &str, english: &'a str, language: Language) -> &'a str {
    if language == Language::English {
        return english;
    }

    match name {
        "overdue_pending" => "没有订单在截止时间和宽限期之后仍待支付",
        "reserved_stock" => "每个 SKU 的预占库存等于待支付订单中的商品数量",
        "closed_once" => "每个已关闭订单恰有一条关单日志，每次重新打开后再多一条",
        "closed_in_fact" => "有关单日志的订单都已关闭，或曾重新打开",
        "closed_on_time" => "没有订单在当时的截止时间之前关闭",
        "keys_kept" => "幂等键记录为已关闭的订单都已关闭，或曾重新打开",
        "paid_once" => "支付网关上的每笔付款都已入账或正在退款",
        "one_payment_kept" => "每个订单只保留一笔付款，其余的已退款或待人工处理",
        "revived_by_payment" => "因逾期付款而恢复的订单都曾因超时关闭，且有该笔付款的记录",
        "no_refund_of_paid" => "已支付订单的付款没有被退款",
        "asked_before_close" => "需要查单的订单都在查单后才关闭",
        "payments_followed" => "仍可能完成的支付都会继续查单，即使订单已结束或已删除",
        "not_given_up_early" => "支付网关查无的交易，在仍可能出现期间没有停止查单",
        "payable" => "每个待支付订单都能在支付网关支付：金额大于零，交易号合规",
        "refunds_arrive" => "没有付款或退款待人工处理",
        "refunds_move" => "没有退款等待支付网关受理超过一小时",
        "parked_for_a_reason" => "订单处理完毕后，没有遗留对应的异常消息",
        "overdue_timers" => "没有定时器在到期时间和宽限期之后仍未触发",
        "timers_on_time" => "没有定时器提前触发",
        "outbox_sent" => "发件箱中没有超时消息或事件的等待时间超过宽限期",
        "payments_balance" => "收到的每笔付款都有去向",
        _ => english,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_reason_has_advice_in_both_languages() {
        for reason in ParkReason::ALL {
            for language in Language::ALL {
                assert!(advice(reason.code(), language).len() > 20, "{reason}");
            }
        }
        assert_eq!(advice("rejected", Language::English), "", "a reason of RabbitMQ");
    }
}
