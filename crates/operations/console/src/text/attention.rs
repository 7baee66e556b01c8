//! Texts of the list of problems, and of the confirmation of a decision.

use helpdesk::texts;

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
    check: "Check the shop now", "立即核对商城";
    accept: "Accept the payment", "接受付款";
    refund: "Refund to the customer", "退款给顾客";
    retry: "Retry the refund", "重试退款";
    resolve: "Mark as resolved", "标记为已处理";
    assign: "Assign to the order", "关联到订单";
    dismiss: "Dismiss the whole day", "忽略当天全部";

    // The confirmation.
    confirm(action): "Confirm: {action}", "确认{action}";
    order_amount: "Amount of the order", "订单金额";
    day: "Day of the statement", "账单日期";
    payment_count: "Number of payments", "付款笔数";

    // The table of refunds.
    recent_refunds: "Recent refunds", "最近的退款";
    refund_requested: "not accepted yet", "待受理";
    refund_processing: "processing", "退款中";
    refund_succeeded: "refunded", "退款成功";
    refund_needs_operator: "needs an operator", "待人工处理";
    refund_resolved: "resolved", "已处理";
}
