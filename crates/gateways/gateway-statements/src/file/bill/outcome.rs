//! The result of reading one statement.

use support::both;

use super::format::Format;
use super::totals::Sums;
use crate::file::name;
use crate::summary::Summary;

/// Statement that agrees with its own totals.
pub(crate) struct Bill {
    pub(super) summary: Summary,
    pub(super) name: String,
    pub(super) format: Format,
    pub(super) sums: Sums,
    /// True if the totals of a separate file include this one.
    pub(super) has_overview: bool,
}

impl Bill {
    /// Returns the summary, with the facts that follow from the format and the name.
    pub(crate) fn into_summary(self) -> Summary {
        let mut summary = self.summary;
        summary.named_period = name::period(&self.name);

        if name::is_part(&self.name) && !self.has_overview {
            summary.add_doubt(both!(
                "a file is one part of a statement, and only the summary (汇总) shows whether others are missing; \
                 pass the whole ZIP archive",
                "有文件只是账单的一部分，只有汇总才能说明是否缺少其他部分；请传入整个 ZIP 压缩包",
            ));
        }

        match self.format {
            Format::WechatOrders => summary.add_doubt(both!(
                "an export of the order search may be filtered; use the trade bill (交易账单)",
                "订单查询的导出文件可能经过筛选；请使用交易账单",
            )),
            Format::AlipayLedger => {
                summary.limitation = Some(both!(
                    "the ledger (账务明细) shows only money that has reached the balance, after the merchant's \
                     vouchers and without refund numbers; the trade bill (业务明细) has the rest",
                    "账务明细只列出已入账的资金，金额已扣除商家优惠，且没有退款单号；其余信息请看业务明细",
                ));
            }
            Format::Wechat(_) | Format::Alipay => {}
        }
        summary
    }
}
