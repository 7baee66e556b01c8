//! The rules of the audit. Their English texts come from the crate that defines them.

use helpdesk::texts;
use store::check::RuleName;

texts! {
    rule(name: RuleName, english: &str) -> &str {
        RuleName::OverduePending => english, "没有订单在截止时间和宽限期之后仍待支付";
        RuleName::ReservedStock => english, "每个 SKU 的预占库存等于待支付订单中的商品数量";
        RuleName::ClosedOnce => english, "每个已关闭订单恰有一条关单日志，每次重新打开后再多一条";
        RuleName::ClosedInFact => english, "有关单日志的订单都已关闭，或曾重新打开";
        RuleName::ClosedOnTime => english, "没有订单在当时的截止时间之前关闭";
        RuleName::KeysKept => english, "幂等键记录为已关闭的订单都已关闭，或曾重新打开";
        RuleName::PaidOnce => english, "支付网关上的每笔付款都已入账或正在退款";
        RuleName::OnePaymentKept => english, "每个订单只保留一笔付款，其余的已退款或待处理";
        RuleName::GroupsBalance => english, "商城实收的款项与已支付订单相符，否则差额已有解释或已列为待处理问题";
        RuleName::RevivedByPayment => english, "因逾期付款而恢复的订单都曾因超时关闭，且有该笔付款的记录";
        RuleName::NoRefundOfPaid => english, "已支付订单的付款没有被退款";
        RuleName::AskedBeforeClose => english, "需要查单的订单都在查单后才关闭";
        RuleName::PaymentsFollowed => english, "仍可能完成的支付都会继续查单，即使订单已结束或已删除";
        RuleName::NotGivenUpEarly => english, "支付网关查无的交易，在仍可能出现期间没有停止查单";
        RuleName::Payable => english, "每个待支付订单都能在支付网关支付：金额大于零，交易号合规";
        RuleName::RefundsArrive => english, "没有付款或退款待处理";
        RuleName::RefundsMove => english, "没有退款等待支付网关受理超过一小时";
        RuleName::ParkedForAReason => english, "订单处理完毕后，没有遗留对应的异常消息";
        RuleName::OverdueTimers => english, "没有定时器在到期时间和宽限期之后仍未触发";
        RuleName::TimersOnTime => english, "没有定时器提前触发";
        RuleName::OutboxSent => english, "发件箱中没有超时消息或事件的等待时间超过宽限期";
        RuleName::PaymentsBalance => english, "收到的每笔付款都有去向";
    }
}
