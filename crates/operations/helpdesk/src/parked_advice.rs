//! Advice on parked messages. [`ParkReason::advice`] covers every deployment at once; these texts name only the
//! gateways, files and commands that apply to this one.

use database::Client;
use order::ParkReason;
use shop_types::{GatewayName, Provider};
use store::StoreError;
use store::mode::Mode;
use store::orders::order_location::OrderLocation;

use crate::Language;
use crate::texts;

/// Source of the advice on the parked messages of one deployment.
#[derive(Debug, Clone, Default)]
pub struct ParkedAdvice {
    /// `None` if the location is unknown.
    location: Option<OrderLocation>,
    /// Gateways in use at WeChat Pay.
    at_wechat: Vec<String>,
    is_dry_run: bool,
}

impl ParkedAdvice {
    /// Reads the registered order location and gateways.
    pub async fn load(client: &Client) -> Result<Self, StoreError> {
        let mut at_wechat = store::money::gateways_in_use(client).await?;
        at_wechat.retain(|name| GatewayName(name).provider() == Some(Provider::Wechat));

        Ok(Self {
            location: store::orders::order_location::registered_order_location(client).await?,
            at_wechat,
            is_dry_run: Mode::of(client).await? == Mode::Watching,
        })
    }

    /// Returns the advice for a stored reason, or `None` for an unknown one, such as RabbitMQ's `rejected`.
    #[must_use]
    pub fn for_code(&self, code: &str, language: Language) -> Option<String> {
        Some(self.text(code.parse().ok()?, language))
    }

    /// Returns the advice for a message that was parked for this reason.
    #[must_use]
    pub fn text(&self, reason: ParkReason, language: Language) -> String {
        let texts = Texts::of(language);
        let has_shop_file = matches!(self.location, Some(OrderLocation::ShopTables(_)));
        let has_service = matches!(self.location, Some(OrderLocation::ShopService));

        let advice = if self.is_dry_run && reason == ParkReason::PaymentMismatch {
            texts.mismatch_in_dry_run()
        } else {
            texts.advice(reason, has_shop_file, has_service)
        };

        if reason == ParkReason::PaymentMismatch && !self.at_wechat.is_empty() {
            let variable = |name: &String| GatewayName(name).with_own_variables("OVERDUE_WECHAT_APPID");
            let variables: Vec<_> = self.at_wechat.iter().map(variable).collect();
            return texts.or_other_application(advice, variables.join(" / "));
        }
        advice.to_owned()
    }
}

texts! {
    mismatch_in_dry_run:
        "A gateway has a payment that does not match its order; the message's detail has the difference. During the \
         dry run, settle it in the shop or at the gateway.",
        "支付网关有一笔与订单不符的付款，差异见消息详情。试运行期间，请在商城或支付网关处理。";
    or_other_application(advice, variable):
        "{advice} If it was made at WeChat Pay through an application that is not configured, add that to \
         {variable} of every process instead, then requeue.",
        "{advice}如果这是通过未配置的应用完成的微信支付，请改为在所有进程的 `{variable}` 中加入该应用，\
         然后重新投递。";

    advice(reason: ParkReason, has_shop_file: bool, has_service: bool) -> &'static str {
        ParkReason::UnreadableOrder | ParkReason::RefusedByDatabase if has_shop_file =>
            "Give the detail to the shop's developer, who must correct the order's data or the shop file. Then \
             requeue.",
            "请把详情交给商城的开发人员，修正该订单的数据或商城配置文件，然后重新投递。";
        ParkReason::TradeMissing if has_shop_file =>
            "Run `overdue doctor`: the credentials may be those of another account or mode. Also compare the trade \
             number that `trades` in the shop file returns with the gateway's. Then requeue.",
            "运行 `overdue doctor`：凭据可能属于其他账户或模式。再核对商城配置文件中 `trades` \
             返回的商户单号是否与支付网关一致，然后重新投递。";
        ParkReason::IllegalTradeNo if has_shop_file =>
            "Correct the order's trade number in the shop, or `trades` in the shop file. Set `state = 'closed'` of \
             the wrong row in Overdue's table `payments`, then requeue.",
            "修正商城中该订单的商户单号或商城配置文件中的 `trades`，将 Overdue 的 `payments` 表中错误的行设为 `state \
             = 'closed'`，然后重新投递。";
        ParkReason::UnreadableOrder
        | ParkReason::RefusedByDatabase
        | ParkReason::StaysLocked
        | ParkReason::NotClosed if has_service =>
            "Give the detail to the developer of the order service, whose log may have the cause. Requeue after the \
             fix.",
            "请把详情交给订单服务的开发人员，结合服务日志排查原因，修复后重新投递。";
        ParkReason::TradeMissing if has_service =>
            "Run `overdue doctor`: the credentials may be those of another account or mode. Also compare the trade \
             number that the order service reports with the gateway's. Then requeue.",
            "运行 `overdue doctor`：凭据可能属于其他账户或模式。再核对订单服务返回的商户单号是否与支付网关一致，\
             然后重新投递。";
        ParkReason::IllegalTradeNo if has_service =>
            "Correct the trade number that the order service reports. Set `state = 'closed'` of the wrong row in \
             Overdue's table `payments`, then requeue.",
            "修正订单服务返回的商户单号，将 Overdue 的 `payments` 表中错误的行设为 `state = 'closed'`，然后重新投递。";

        // Only the shop can change such an order.
        ParkReason::UnknownOrder if has_shop_file =>
            "Look the order up in the shop. If the message has its number instead of its ID, set `number` and \
             `published_as = \"number\"` in the shop file, and restart Overdue; `overdue publish` takes only IDs. If \
             the order exists, requeue; otherwise drop the message.",
            "在商城中查找该订单。如果消息中是订单编号而不是订单 ID，请在商城配置文件中设置 `number` 和 \
             `published_as = \"number\"`，并重启 Overdue；`overdue publish` 只接受订单 ID。订单存在则重新投递，\
             否则丢弃此异常消息。";
        ParkReason::UnknownOrder if has_service =>
            "Look the order up in the shop. If it exists, requeue; otherwise drop the message.",
            "在商城中查找该订单：存在则重新投递，否则丢弃此异常消息。";
        ParkReason::RefundedAtGateway if has_shop_file || has_service =>
            "If the shop keeps the remaining amount, accept the payment. Otherwise cancel the order in the shop, and \
             mark the payment as resolved. `overdue attention` lists it.",
            "如果商城保留剩余款项，请接受这笔付款；否则在商城中取消订单，并将这笔付款标记为已处理。";
        ParkReason::AccountGone if has_shop_file || has_service =>
            "Look the payment up in the records of the merchant account. If it was made, mark the order as paid in \
             the shop; otherwise cancel it there.",
            "在该商户账户的记录中查找这笔付款：已付款则在商城中将订单标记为已支付，否则在商城中取消订单。";
        ParkReason::NothingToPay if has_shop_file || has_service =>
            "Mark the order as paid or cancel it in the shop, then drop the message. Or correct its amount there, \
             then requeue.",
            "在商城中将订单标记为已支付或取消订单，然后丢弃此异常消息；或在商城中修正金额，然后重新投递。";

        ParkReason::TooLarge
        | ParkReason::NotUtf8
        | ParkReason::NotCompressed
        | ParkReason::NotJson
        | ParkReason::NoOrders
        | ParkReason::TooManyOrders
        | ParkReason::IllegalOrderId
        | ParkReason::IllegalTimerId
        | ParkReason::IllegalCommand =>
            reason.advice(),
            "修复发布方并由其重新发布，然后丢弃此异常消息。";
        ParkReason::UnknownVersion | ParkReason::MalformedEntry =>
            reason.advice(),
            "如果消息体是商城自有的对象，在 worker 的 `OVERDUE_ORDER_ID_FIELD` 中配置订单号字段，然后重新投递；\
             否则修复发布方并由其重新发布，再丢弃此异常消息。";
        ParkReason::JavaSerialized =>
            reason.advice(),
            "让发布方以文本发送订单号（Spring：`convertAndSend(exchange, key, id.toString())`）并重新发布，\
             然后丢弃此异常消息。";
        ParkReason::UnknownKind =>
            reason.advice(),
            "使用自有路由键的支付超时消息请发往交换机 `overdue.timeouts`，或修正路由键；然后重新发布该订单，\
             并丢弃此异常消息。如果更高版本支持该类型，请部署该版本后重新投递。";
        ParkReason::Unroutable =>
            reason.advice(),
            "运行 `overdue topology declare`，或修正发布方路由键中的延迟队列，然后重新投递。";
        ParkReason::DeliveryLimit => reason.advice(), "在 worker 日志中查找崩溃原因，修复后重新投递。";
        ParkReason::UnknownOrder => reason.advice(), "确认订单是否已提交到数据库：已提交则重新投递，否则丢弃。";
        ParkReason::UnknownTimer =>
            reason.advice(),
            "确认定时器是否已设置（`overdue timer show`）：待触发则重新投递，否则丢弃。";
        ParkReason::UnexpectedTimer =>
            reason.advice(),
            "在所有进程的 `OVERDUE_TIMER_KINDS` 中加入该类型，然后重新投递；如果是拼写错误，设置正确的定时器，\
             取消此定时器（`overdue timer cancel`），再丢弃异常消息。";
        ParkReason::UnreadableOrder | ParkReason::RefusedByDatabase =>
            "Give the detail to the shop's developer, who must correct the data or the database rule that rejects \
             it. Then requeue.",
            "请把详情交给商城的开发人员，修正数据或拒绝该数据的数据库规则，然后重新投递。";
        ParkReason::StaysLocked =>
            reason.advice(),
            "找到锁住该订单或其库存的会话，或执行过慢的触发器，处理后重新投递。";
        ParkReason::NotClosed => reason.advice(), "找到阻止该行更新的触发器或策略，处理后重新投递。";
        ParkReason::PaymentUnknown =>
            reason.advice(),
            "查看支付网关上的交易和历次尝试。如果网关拒绝关单，请根据详情中的原因在网关上结束该交易。然后重新投递。";
        ParkReason::PaymentMismatch =>
            "Look the order up to see the problem with its payment, then accept or refund the payment. `overdue \
             attention` lists it.",
            "打开订单查看这笔付款的问题，然后接受或退还付款。";
        ParkReason::RefundedAtGateway =>
            reason.advice(),
            "如果商城保留剩余款项，请接受这笔付款；否则取消订单，并将这笔付款标记为已处理。";
        ParkReason::AccountGone =>
            reason.advice(),
            "在该商户账户的记录中查找这笔付款：已付款则延长订单的支付期限并将其标记为已支付，否则取消订单（`overdue \
             order cancel`）。";
        ParkReason::TradeMissing =>
            reason.advice(),
            "运行 `overdue doctor`：凭据可能属于其他账户或模式。若商户单号有误，将 `payments` 表中该行设为 `state = \
             'closed'`，插入正确的行。然后重新投递。";
        ParkReason::IllegalTradeNo =>
            reason.advice(),
            "将 `payments` 表中错误的行设为 `state = 'closed'`，插入正确的行，然后重新投递。";
        ParkReason::NothingToPay =>
            reason.advice(),
            "将订单标记为已支付或取消订单，然后丢弃此异常消息；或修正订单的金额或支付网关，然后重新投递。";
        ParkReason::EventTooLarge => reason.advice(), "缩短事件内容，人工通知订阅方，然后丢弃此异常消息。";
        ParkReason::WebhookExhausted =>
            reason.advice(),
            "确认端点恢复正常，然后重新投递（`overdue parked requeue --endpoint NAME`）。";
        ParkReason::WebhookRefused => reason.advice(), "在端点日志中查找拒收原因，修复后重新投递，或丢弃。";
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the advice for all reasons.
    fn all_advice(location: OrderLocation, has_wechat: bool, language: Language) -> String {
        let advice = ParkedAdvice {
            location: Some(location),
            at_wechat: Vec::from_iter(has_wechat.then(|| "wechat".to_owned())),
            is_dry_run: false,
        };
        ParkReason::ALL.map(|reason| advice.text(reason, language)).join("\n")
    }

    #[test]
    fn advice_names_only_the_location_of_this_deployment() {
        let locations = [
            (OrderLocation::Database, "overdue order cancel", "overdue order cancel"),
            (OrderLocation::ShopService, "order service", "订单服务"),
            (OrderLocation::ShopTables("orders".into()), "shop file", "配置文件"),
        ];

        for language in Language::ALL {
            for (location, ..) in &locations {
                let text = all_advice(location.clone(), false, language);

                for (other, english, chinese) in &locations {
                    let term = if language == Language::English {
                        english
                    } else {
                        chinese
                    };
                    assert_eq!(text.contains(term), other == location, "{term} at {location:?}");
                }
            }
        }
    }

    #[test]
    fn wechat_is_named_only_if_it_is_in_use() {
        for language in Language::ALL {
            for has_wechat in [false, true] {
                let text = all_advice(OrderLocation::Database, has_wechat, language);
                assert_eq!(text.contains("WECHAT"), has_wechat);
            }
        }
    }

    #[test]
    fn reasons_of_rabbitmq_have_no_advice() {
        assert_eq!(ParkedAdvice::default().for_code("rejected", Language::English), None);
    }
}
