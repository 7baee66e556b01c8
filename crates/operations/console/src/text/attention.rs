//! Texts of the list of problems, and of the confirmation of a decision.

use helpdesk::{Action, texts};

texts! {
    nothing: "No payment, refund or message needs attention.", "没有待处理的付款、退款或消息。";
    no_match: "No problem matches the filter.", "没有符合筛选条件的问题。";
    all_problems: "Show all problems", "查看全部问题";
    back_to_list: "Back to the list", "返回列表";
    has_ended: "That problem has ended.", "该问题已结束。";
    incomplete(count):
        "Only the oldest {count} problems of a kind are listed and counted. The search finds the others.",
        "每类问题只列出并统计最早的 {count} 个，其余可通过搜索查找。";
    cause: "Cause", "原因";
    cause_and_total: "Cause, with count and sum", "原因、数量与合计";
    all_causes: "All causes", "全部原因";
    part_of_number: "Part of a number", "单号的一部分";
    total(total): "Problems: {total}", "问题：{total}";
    since: "Since", "发生时间";
    order(order): "Order {order}", "订单 {order}";
    trade(number): "Trade {number}", "商户单号 {number}";
    old_orders: "Orders from before the start", "接管前的订单";
    candidates: "Possible orders:", "可能的订单：";
    show_messages: "Show the messages", "查看异常消息";
    signed_response: "Signed response of the gateway", "支付网关签名原文";

    // The form of a row.
    note: "Note (required for a decision)", "备注（作决定时必填）";
    rest(currency): "Amount that is left, in {currency}", "剩余金额（{currency}）";
    order_to_assign: "Order to assign it to", "要关联的订单";

    // The confirmation.
    on_other_pages: "On other pages:", "其他页：";
    if_confirmed: "Nothing has changed yet. If you confirm:", "尚未执行。确认后：";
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
}
