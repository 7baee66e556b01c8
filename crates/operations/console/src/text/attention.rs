//! Texts of the list of problems, and of the confirmation of a decision.

use helpdesk::{Action, texts};

texts! {
    nothing: "No payment, refund or message waits for a decision.", "没有等待人工处理的付款、退款或消息。";
    no_more: "There are no further problems.", "后面没有更多问题了。";
    first_page: "First page", "回到第一页";
    unknown_payment: "Unknown payment", "未知付款";
    old_orders: "Old orders", "旧订单";
    candidates: "Possible orders:", "可能的订单：";
    show_messages: "Show the messages", "查看异常消息";
    signed_response: "Signed response of the gateway", "支付网关签名原文";

    // The form of a row.
    note: "Note (required for a decision)", "处理说明（作决定时必填）";
    rest(currency): "Amount that is left, in {currency}", "剩余金额（{currency}）";
    order_to_assign: "Order to assign it to", "要关联的订单";

    // The confirmation.
    confirm(action): "Confirm: {action}", "确认{action}";
    other_match: "Not chosen, although it also matches", "同样匹配但未选用的订单";
    order_amount: "Amount of the order", "订单金额";
    day: "Day of the statement", "账单日期";
    payment_count: "Number of payments", "付款笔数";
    close_effect:
        "Unless its gateway reports a payment, the order closes now and its stock returns. The customer cannot pay \
         for it afterwards.",
        "除非支付网关显示已付款，否则订单将立即关闭并退回库存，顾客将无法再支付此订单。";
    timer(id): "The timer {id} is selected.", "已选择定时器 {id}。";
    timer_effect(action: Action) {
        Action::TimerFire =>
            "Its event is published now, and the shop acts on it as at the due time. This cannot be undone.",
            "将立即发布其事件，商城会像到期时一样处理。此操作无法撤销。";
        _ => "Its event will not be published, unless the shop sets the timer again.", "除非商城重新设置该定时器，否则不会发布其事件。";
    }

    // The table of refunds.
    recent_refunds: "Recent refunds", "最近的退款";
    refund_requested: "not accepted yet", "待受理";
    refund_processing: "processing", "退款中";
    refund_succeeded: "refunded", "退款成功";
    refund_needs_operator: "needs an operator", "待人工处理";
    refund_resolved: "resolved", "已处理";
}
