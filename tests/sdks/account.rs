//! The kinds of merchant accounts under test, and the protocol-specific strings that the tests expect.

/// Credentials that a merchant has.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Account {
    WechatV2Md5,
    WechatV2Hmac,
    WechatV3Certificate,
    WechatV3PublicKey,
    AlipayKeys,
    AlipayCertificates,
}

/// Names that differ between the protocols.
pub(crate) struct Protocol {
    /// Name of the gateway in Overdue.
    pub(crate) gateway: &'static str,
    /// Module in the folder `merchant`.
    pub(crate) module: &'static str,
    pub(crate) unpaid_state: &'static str,
    pub(crate) paid_state: &'static str,
    pub(crate) closed_state: &'static str,
    /// Part of the SDK's error for a response with a wrong signature.
    pub(crate) signature_error: &'static str,
    /// Field and value that mark the notification of a refund.
    pub(crate) refund_field: (&'static str, &'static str),
}

const WECHAT_V2: Protocol = Protocol {
    gateway: "wechat",
    module: "wechat-v2",
    unpaid_state: "NOTPAY",
    paid_state: "SUCCESS",
    closed_state: "CLOSED",
    signature_error: "EV2_RES_SIGNATURE_NOT_EQUAL",
    refund_field: ("refund_status", "SUCCESS"),
};

const WECHAT_V3: Protocol = Protocol {
    module: "wechat-v3",
    signature_error: "EV3_RES_HEADER_SIGNATURE_DIGEST",
    ..WECHAT_V2
};

const ALIPAY: Protocol = Protocol {
    gateway: "alipay",
    module: "alipay",
    unpaid_state: "WAIT_BUYER_PAY",
    paid_state: "TRADE_SUCCESS",
    closed_state: "TRADE_CLOSED",
    signature_error: "验签失败",
    refund_field: ("refund_fee", "19.99"),
};

impl Account {
    pub(crate) fn protocol(self) -> Protocol {
        match self {
            Self::WechatV2Md5 | Self::WechatV2Hmac => WECHAT_V2,
            Self::WechatV3Certificate | Self::WechatV3PublicKey => WECHAT_V3,
            Self::AlipayKeys | Self::AlipayCertificates => ALIPAY,
        }
    }

    /// Returns the arguments with which the simulator serves the account.
    pub(crate) fn simulator_arguments(self) -> &'static [&'static str] {
        match self {
            Self::WechatV2Md5 | Self::WechatV2Hmac => &["--wechat", "v2"],
            Self::WechatV3PublicKey => &["--wechat-public-key"],
            Self::AlipayCertificates => &["--alipay", "certificates"],
            Self::WechatV3Certificate | Self::AlipayKeys => &[],
        }
    }

    /// Returns the simulator's name for the format of the account's notifications.
    pub(crate) fn notification_format(self) -> &'static str {
        if self == Self::WechatV2Hmac {
            "wechat-v2-hmac"
        } else {
            self.protocol().module
        }
    }
}
