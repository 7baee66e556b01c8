//! Texts about a pause of closing.

use helpdesk::texts;

texts! {
    paused: "Closing is paused", "自动关单已暂停";
    resume_link: "Resume closing…", "恢复自动关单…";
    pause_link: "Customers cannot pay? Pause closing…", "顾客无法付款？暂停自动关单…";
    dry_run:
        "Overdue closes no orders during a dry run. If customers cannot pay, pause the shop's own job.",
        "试运行期间 Overdue 不会关闭订单。如果顾客无法付款，请暂停商城自己的关单任务。";
    tag: "paused", "已暂停";

    // Confirmations.
    pause_question: "Pause closing for all orders?", "暂停所有订单的自动关单？";
    pause_effect:
        "Until you resume, no order closes at its deadline, and unpaid orders keep their stock. Payments and refunds \
         continue.",
        "恢复之前，订单到期不会关闭，未支付订单继续占用库存。付款和退款照常处理。";
    pause_limits:
        "The pause does not stop the shop's own jobs, or trades from expiring at their gateway.",
        "暂停不影响商城自己的定时任务，支付网关的交易仍会按原定时间过期。";
    resume_question: "Resume closing for all orders?", "恢复所有订单的自动关单？";
    resume_effect:
        "Each pending order gets back the time to pay that it lost in the pause. Orders that were overdue before the \
         pause get none. With many orders, this can take a minute.",
        "每笔待支付订单将补回因暂停而损失的支付时间，暂停前已超时的订单除外。订单较多时可能需要一分钟。";
    resume_limits:
        "The shop may still show the old deadlines. A customer whose trade has expired must begin a new payment.",
        "商城可能仍显示原截止时间。如果交易已在支付网关过期，顾客需要重新发起支付。";
    keep_deadlines: "Do not give the time back", "不补回支付时间";
    keep_deadlines_effect:
        "If you select this, every unpaid order past its deadline closes now. That cannot be undone.",
        "勾选后，所有已过截止时间的未支付订单将立即关闭，且无法撤销。";
}
