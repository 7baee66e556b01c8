//! Names the kinds of files that are not read, and what to use instead.

use encoding_rs::{GB18030, UTF_8};
use support::bilingual::Bilingual;
use support::both;

pub(super) const OTHER_DOCUMENT: Bilingual = Bilingual::new(
    "this is a workbook other than xlsx, has a password, or is another document; use the statement as CSV, or save it \
     as xlsx without a password",
    "这不是 xlsx 工作簿，或者设有密码；请使用 CSV 格式的账单，或另存为不带密码的 xlsx",
);
pub(super) const OTHER_ARCHIVE: Bilingual = Bilingual::new(
    "this kind of archive is not supported; unpack it, and pass the CSV files",
    "不支持这种压缩格式；请先解压，再传入其中的 CSV 文件",
);
pub(super) const FUND_FLOW: Bilingual = Bilingual::new(
    "this is a fund-flow bill (资金账单) in a form that is not read; download WeChat Pay's trade bill (交易账单), or \
     Alipay's 业务明细 or 账务明细 from 账单下载",
    "无法读取这种资金账单；请下载微信支付的交易账单，或在支付宝的“账单下载”中下载业务明细或账务明细",
);
pub(super) const ONLY_TOTALS: Bilingual = Bilingual::new(
    "this is only the summary (汇总) of a statement; pass the file with the rows, or the whole ZIP archive",
    "这只是账单的汇总；请传入明细文件，或整个 ZIP 压缩包",
);
pub(super) const EMPTY: Bilingual = Bilingual::new(
    "the file is empty; download the statement again",
    "文件为空；请重新下载账单",
);
pub(super) const CROSS_BORDER: Bilingual = Bilingual::new(
    "this is the statement of a cross-border account, which is not supported; use the trade bill (交易账单, 业务明细) \
     of an account in mainland China, or compare this one in the merchant portal",
    "这是跨境（境外）商户的账单，不支持读取；请使用境内商户的交易账单或业务明细，或在商户平台核对这份账单",
);
pub(super) const STRIPE_BALANCE: Bilingual = Bilingual::new(
    "this is Stripe's balance report, which is not supported; use the export of the Dashboard's Payments page with \
     the column PaymentIntent ID, or --since with an API key",
    "这是 Stripe 的余额报告，不支持读取；请在管理平台的 Payments 页面导出并勾选 PaymentIntent ID 列，或配置 API 密钥后使用 --since",
);

/// Describes a binary file by its first bytes.
pub(super) fn binary(head: &[u8]) -> Option<Bilingual> {
    let archives: [&[u8]; 5] = [b"Rar!", b"7z\xbc\xaf", b"BZh", b"\xfd7zXZ", b"\x28\xb5\x2f\xfd"];

    if head.starts_with(b"\xd0\xcf\x11\xe0") {
        Some(OTHER_DOCUMENT)
    } else if head.starts_with(b"%PDF") {
        Some(both!(
            "this is a PDF document; download the statement as CSV",
            "这是 PDF 文档；请下载 CSV 格式的账单",
        ))
    } else if archives.iter().any(|magic| head.starts_with(magic)) || head.get(257..262) == Some(b"ustar") {
        Some(OTHER_ARCHIVE)
    } else {
        None
    }
}

/// Describes a text without a known header.
pub(super) fn text(head: &[u8]) -> Bilingual {
    let texts = [UTF_8, GB18030].map(|encoding| encoding.decode(head).0.to_lowercase());
    let has = |words: &[&str]| words.iter().any(|word| texts.iter().any(|text| text.contains(word)));
    let start = texts[0].trim_start();

    if start.is_empty() {
        EMPTY
    } else if has(&["no bill exist", "no_statement_exist", "bill_not_exist"]) {
        both!(
            "this is the gateway's error response for a day without a statement; leave the file out",
            "这是支付网关在当日没有账单时返回的错误信息；请不要传入这个文件",
        )
    } else if has(&["schemas-microsoft-com:office"]) {
        OTHER_DOCUMENT
    } else if start.starts_with(['<', '{', '[']) {
        both!(
            "this is XML, HTML or JSON, such as a gateway's error response; download the statement again as CSV",
            "这是 XML、HTML 或 JSON，可能是支付网关返回的错误信息；请重新下载 CSV 格式的账单",
        )
    } else if has(&["收/支"]) {
        both!(
            "this is the history of a personal wallet; download the trade bill from the merchant portal",
            "这是个人钱包的账单；请从商户平台下载交易账单",
        )
    } else if has(&["(out_trade_no)", "(out_transaction_id)", "partner_transaction_id"]) {
        CROSS_BORDER
    } else if start.starts_with("总交易单数") || has(&["业务汇总"]) {
        ONLY_TOTALS
    } else if has(&["????,", "锟斤拷", "äº¤æ", "浜ゆ槗鏃"]) && !has(&["交易时间"]) {
        both!(
            "the column names were lost by saving in the wrong encoding; download the statement again",
            "文件曾以错误的编码保存，列名已丢失；请重新下载账单",
        )
    } else {
        both!(
            "no header of a known statement was found; use WeChat Pay's trade bill (交易账单), Alipay's 业务明细 or \
             账务明细, or Stripe's export of payments",
            "没有找到已知账单的表头；请使用微信支付的交易账单、支付宝的业务明细或账务明细，或 Stripe 的付款导出文件",
        )
    }
}
