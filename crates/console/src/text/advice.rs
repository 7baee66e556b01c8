//! Advice on payments, and the rules of the audit. Their English texts come from the crates that define them.

use store::OperatorReason;

use super::Language;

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
