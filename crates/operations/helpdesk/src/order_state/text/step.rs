//! The advice for each step.

use crate::Language;
use crate::order_state::step::Step;
use crate::texts;

impl Step {
    /// Returns the advice for support staff.
    #[must_use]
    pub fn text(self, language: Language) -> &'static str {
        Texts::of(language).advice(self)
    }
}

texts! {
    advice(step: Step) -> &'static str {
        Step::Nothing => "Nothing to do.", "无需处理。";
        Step::AwaitDeadline =>
            "Nothing to do. The order closes at its deadline unless it is paid.",
            "无需处理。到期仍未支付的订单会自动关闭。";
        Step::SetDeadline =>
            "The order has no valid deadline, so it stays pending. If it should close, give it one in the shop.",
            "该订单没有有效的支付截止时间，不会自动关闭。如需关闭，请在商城中为它设置截止时间。";
        Step::AwaitResume =>
            "Once customers can pay again, resume closing in the console or with `overdue resume`. By default, \
             orders then get back the time to pay that they lost in the pause.",
            "顾客可以正常付款后，请在控制台或用 `overdue resume` 恢复自动关单。默认会补回因暂停而损失的支付时间。";
        Step::AwaitPayment =>
            "Nothing to do yet. Overdue follows the payment, and reports it if it needs attention.",
            "暂时无需处理。Overdue 会继续跟进该款项，需要人工决定时会提示。";
        Step::AwaitClose =>
            "If the order stays pending for more than a few minutes, ask your administrator to run `overdue doctor`.",
            "若几分钟后订单仍未关闭，请联系管理员运行 `overdue doctor`。";
        Step::Decide => "Decide about the payment.", "请处理该款项。";
        Step::RecordInShop =>
            "Mark the order as paid in the shop, unless the shop does so itself within a few minutes.",
            "若商城几分钟内仍未自动入账，请在商城后台将订单标记为已支付。";
        Step::SettleInShop =>
            "Mark the order as paid in the shop, or cancel it there.",
            "请在商城后台将订单标记为已支付，或取消订单。";
        Step::CompareWithGateway =>
            "Compare the order in the shop with its payments at the gateway, and record or refund them there if \
             needed.",
            "请核对商城订单与支付网关的收款记录，必要时在商城入账或在网关退款。";
        Step::LeaveToShop =>
            "Nothing to do here. During the dry run, Overdue does not close the order.",
            "此处无需处理。试运行期间 Overdue 不会关闭该订单。";
        Step::ReleaseOldOrders =>
            "To close all orders from before the start, ask your administrator to run `overdue order close-old`.",
            "如需关闭启用前的所有超时订单，请联系管理员运行 `overdue order close-old`。";
        Step::OpenParked =>
            "Ask your administrator to fix the error that the order's parked message names.",
            "请联系管理员，排除该订单的异常消息中所列的错误。";
        Step::StartWorker =>
            "No worker is running. Ask your administrator to start one with `overdue run`.",
            "没有 worker 在运行。请联系管理员用 `overdue run` 启动。";
        Step::AwaitGateway =>
            "Overdue keeps trying the gateway. If this lasts, tell your administrator.",
            "Overdue 会持续重试支付网关。若长时间未恢复，请联系管理员。";
        Step::FixHook =>
            "Overdue repeats the request. If this lasts, ask the shop's developer to check its hook.",
            "Overdue 会重试。若长时间未恢复，请商城开发人员检查关单钩子。";
        Step::LookInShop => "Look the order up in the shop.", "请到商城后台查看该订单。";
        Step::Search =>
            "Search by the order number, trade number or transaction ID.",
            "请用订单号、商户单号或交易号搜索。";
    }
}
