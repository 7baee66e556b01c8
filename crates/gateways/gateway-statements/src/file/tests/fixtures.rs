//! Writes statements. Each trade has a merchant's voucher of one fen.

use std::io::{Cursor, Write};

use encoding_rs::GB18030;
use order::Money;
use time::macros::datetime;
use zip::write::SimpleFileOptions;
use zip::{CompressionMethod, ZipWriter};

use crate::{Row, RowKind};

pub(super) const CUSTOMER: &str = "oCustomer";
pub(super) const TIME: &str = "2026-01-02 08:05:00";

#[derive(Debug, Clone)]
pub(super) struct Trade {
    pub(super) index: usize,
    pub(super) fen: i64,
    pub(super) is_refund: bool,
    /// Content of each column of free text.
    pub(super) text: String,
}

impl Trade {
    pub(super) fn payment(index: usize, fen: i64) -> Self {
        Self {
            index,
            fen,
            is_refund: false,
            text: "绿茶".into(),
        }
    }

    pub(super) fn refund(index: usize, fen: i64) -> Self {
        Self {
            is_refund: true,
            ..Self::payment(index, fen)
        }
    }

    pub(super) fn id(&self) -> String {
        format!("42000012342026010277{:08}", self.index)
    }

    pub(super) fn row(&self, gateway: &str) -> Row {
        let kind = if self.is_refund {
            RowKind::Refund {
                refund_no: format!("R{}", self.index),
            }
        } else {
            RowKind::Payment {
                other_numbers: Vec::new(),
                order_hints: Vec::new(),
                refunded_minor: None,
            }
        };

        Row {
            gateway: gateway.into(),
            merchant: (gateway == "wechat").then_some(1900),
            trade_no: format!("T{}", self.index),
            transaction_id: self.id(),
            at: datetime!(2026-01-02 08:05 +8),
            amount: cny(self.fen),
            is_from_ledger: false,
            kind,
        }
    }
}

/// Returns payments of 19.90 and 5.00, and a refund of 2.50.
pub(super) fn trades() -> [Trade; 3] {
    [Trade::payment(1, 1990), Trade::payment(2, 500), Trade::refund(1, 250)]
}

/// Cells of a file, by line.
#[derive(Default)]
pub(super) struct Sheet(pub(super) Vec<Vec<String>>);

impl Sheet {
    /// Returns the file as a gateway writes it, without quoting.
    pub(super) fn text(&self) -> String {
        self.0.iter().map(|cells| cells.join(",") + "\r\n").collect()
    }

    /// Adds lines, in which `$` stands for the free text.
    fn add(&mut self, lines: &str, text: &str) {
        for line in lines.lines() {
            self.0
                .push(line.split(',').map(|cell| cell.replace('$', text)).collect());
        }
    }
}

pub(super) fn wechat(trades: &[Trade]) -> Sheet {
    let marked = |line: String| format!("`{}", line.replace(',', ",`"));
    let mut sheet = Sheet::default();
    sheet.add(
        "交易时间,公众账号ID,商户号,特约商户号,设备号,微信订单号,商户订单号,用户标识,交易类型,交易状态,付款银行,货币种类,\
         应结订单金额,代金券金额,微信退款单号,商户退款单号,退款金额,充值券退款金额,退款类型,退款状态,商品名称,商户数据包,\
         手续费,费率,订单金额,申请退款金额,费率备注",
        "",
    );

    for trade in trades {
        let (id, index, full, net) = (trade.id(), trade.index, yuan(trade.fen), yuan(trade.fen - 1));
        let rest = if trade.is_refund {
            format!("REFUND,CFT,CNY,0.00,0.00,W{index},R{index},{net},0.00,ORIGINAL,PROCESSING,$,$,0,0.60%,0.00,{full}")
        } else {
            format!("SUCCESS,CFT,CNY,{net},0.01,0,0,0.00,0.00,,,$,$,0.00000,0.60%,{full},0.00")
        };
        sheet.add(
            &marked(format!("{TIME},wx1,1900,0,,{id},T{index},{CUSTOMER},APP,{rest},")),
            &trade.text,
        );
    }

    let [(_, paid, paid_net), (_, refunded, refunded_net)] = totals(trades);
    let values = format!("{}.0,{paid_net},{refunded_net},0.0,0.0,{paid},{refunded}", trades.len());
    sheet.add(
        "总交易单数,应结订单总金额,退款总金额,充值券退款总金额,手续费总金额,订单总金额,申请退款总金额",
        "",
    );
    sheet.add(&marked(values), "");
    sheet
}

const PERIOD: &str = "#起始日期：[2026年01月02日 00:00:00]   终止日期：[2026年01月03日 00:00:00]";

pub(super) fn alipay(trades: &[Trade]) -> Sheet {
    let mut sheet = Sheet::default();
    sheet.add(
        "#支付宝业务明细查询\n$\n#----业务明细列表----\n\
         支付宝交易号,商户订单号,业务类型,商品名称,创建时间,完成时间,门店编号,门店名称,操作员,终端号,对方账户,\
         订单金额（元）,商家实收（元）,支付宝红包（元）,集分宝（元）,支付宝优惠（元）,商家优惠（元）,券核销金额（元）,\
         券名称,商家红包消费金额（元）,卡消费金额（元）,退款批次号/请求号,服务费（元）,分润（元）,备注",
        PERIOD,
    );

    for trade in trades {
        let (id, index, full, net) = (trade.id(), trade.index, yuan(trade.fen), yuan(trade.fen - 1));
        let (kind, sign, refund_no) = if trade.is_refund {
            ("退款", "-", format!("R{index}"))
        } else {
            ("交易", "", String::new())
        };
        let line = format!(
            "{id}\t,T{index}\t,{kind}\t,$,2026-01-01 23:59:00,{TIME},\t,\t,\t,\t,{CUSTOMER}\t,{sign}{full},{sign}{net},\
             0.00,0.00,0.00,{sign}0.01,0.00,,0.00\t,0.00,{refund_no}\t,0.00,0.00,$"
        );
        sheet.add(&line, &trade.text);
    }

    let [(payments, _, paid), (refunds, _, refunded)] = totals(trades);
    let end = format!(
        "#----业务明细列表结束----\n#交易合计：{payments}笔，商家实收共{paid}元\n\
         #退款合计：{refunds}笔，商家实收退款共-{refunded}元\n#导出时间：[2026年01月03日 04:00:00]"
    );
    sheet.add(&end, "");
    sheet
}

/// Returns Alipay's ledger, in which a fee follows each payment and a withdrawal ends the day.
pub(super) fn ledger(trades: &[Trade]) -> Sheet {
    let mut sheet = Sheet::default();
    sheet.add(
        "#支付宝账务明细查询\n$\n#----账务明细列表----\n\
         账务流水号,业务流水号,商户订单号,商品名称,发生时间,对方账号,收入金额（+元）,支出金额（-元）,账户余额（元）,\
         交易渠道,业务类型,备注",
        PERIOD,
    );

    let mut entries = Vec::new();
    for trade in trades {
        let numbers = format!("{}\t,T{}\t", trade.id(), trade.index);
        if trade.is_refund {
            entries.push((numbers, -trade.fen, "交易退款", trade.text.as_str()));
        } else {
            entries.push((numbers.clone(), trade.fen, "在线支付", &trade.text));
            entries.push((numbers, -1, "收费", &trade.text));
        }
    }
    entries.push(("77\t,\t".to_owned(), -700, "提现", ""));

    for (numbers, fen, kind, text) in &entries {
        let (income, expense) = (yuan(*fen.max(&0)), yuan(*fen.min(&0)));
        let line =
            format!("300000000000001\t,{numbers},$,{TIME},{CUSTOMER}\t,{income},{expense},50.00,支付宝,{kind},$");
        sheet.add(&line, text);
    }

    for (label, sign) in [("支出", -1), ("收入", 1)] {
        let amounts = entries.iter().map(|entry| entry.1).filter(|fen| fen.signum() == sign);
        let (count, sum) = (amounts.clone().count(), yuan(amounts.sum()));
        sheet.add(&format!("#{label}合计：{count}笔，共{sum}元"), "");
    }
    sheet
}

/// Returns Stripe's export in dollars. A refunded trade is a charge whose whole amount has gone back.
pub(super) fn stripe(trades: &[Trade]) -> Sheet {
    let mut sheet = Sheet::default();
    sheet.add(
        "id,Created date (UTC),Amount,Amount Refunded,Currency,Captured,Description,Status,Customer Email,\
         PaymentIntent ID",
        "",
    );

    for Trade {
        index,
        fen,
        is_refund,
        text,
    } in trades
    {
        let (amount, refunded) = (yuan(*fen), yuan(fen * i64::from(*is_refund)));
        sheet.add(
            &format!("ch_{index},{TIME},{amount},{refunded},usd,true,$,Paid,{CUSTOMER},pi_{index}"),
            text,
        );
    }
    sheet
}

/// Styles of which the second is a date with a time.
const STYLES: &str = r#"<styleSheet><cellXfs><xf numFmtId="0"/><xf numFmtId="22"/></cellXfs></styleSheet>"#;

/// Returns a workbook with inline strings. `cell` returns the rest of a cell's element after `<c r="A1"`.
pub(super) fn workbook(sheets: &[&Sheet], cell: fn(&str) -> String) -> Vec<u8> {
    let (mut names, mut links, mut parts) = (String::new(), String::new(), Vec::new());

    for (number, sheet) in sheets.iter().enumerate() {
        let mut rows = String::new();
        for (cells, row) in sheet.0.iter().zip(1..) {
            let filled = cells.iter().zip(0_u8..).filter(|(text, _)| !text.is_empty());
            let cells = filled.map(|(text, column)| {
                let (high, low) = (["", "A", "B"][usize::from(column / 26)], char::from(b'A' + column % 26));
                format!(r#"<c r="{high}{low}{row}"{}</c>"#, cell(text))
            });
            rows += &format!(r#"<row r="{row}">{}</row>"#, String::from_iter(cells));
        }

        names += &format!(r#"<sheet name="Sheet{number}" r:id="r{number}"/>"#);
        links += &link(&format!("r{number}"), "worksheet", &format!("worksheets/{number}.xml"));
        let content = format!("<worksheet><sheetData>{rows}</sheetData></worksheet>");
        parts.push((format!("xl/worksheets/{number}.xml"), content));
    }

    let root = link("r", "officeDocument", "xl/workbook.xml");
    for (name, content) in [
        ("[Content_Types].xml", "<Types/>".to_owned()),
        ("xl/styles.xml", STYLES.to_owned()),
        ("_rels/.rels", format!("<Relationships>{root}</Relationships>")),
        (
            "xl/workbook.xml",
            format!("<workbook><sheets>{names}</sheets></workbook>"),
        ),
        (
            "xl/_rels/workbook.xml.rels",
            format!("<Relationships>{links}</Relationships>"),
        ),
    ] {
        parts.push((name.to_owned(), content));
    }
    zip(&Vec::from_iter(
        parts.iter().map(|(name, content)| (name.as_str(), content)),
    ))
}

fn link(id: &str, kind: &str, target: &str) -> String {
    let kinds = "http://schemas.openxmlformats.org/officeDocument/2006/relationships";

    format!(r#"<Relationship Id="{id}" Type="{kinds}/{kind}" Target="{target}"/>"#)
}

pub(super) fn text_cell(text: &str) -> String {
    format!(r#" t="inlineStr"><is><t xml:space="preserve">{text}</t></is>"#)
}

/// Stores times and amounts as numbers, the latter with a binary error.
pub(super) fn typed_cell(text: &str) -> String {
    let bare = text.trim_matches(['`', '\t']);

    match bare.parse::<f64>() {
        Ok(number) if bare.contains('.') => format!("><v>{}</v>", number.next_up()),
        _ if bare == TIME => r#" s="1"><v>46024.336805555555</v>"#.to_owned(),
        _ => text_cell(text),
    }
}

/// Returns Alipay's summary of [`trades`].
pub(super) fn overview() -> String {
    format!("{PERIOD}\n门店编号,门店名称,交易订单总笔数,退款订单总笔数,订单金额（元）\n合计\t,\t,2,1,22.40\n")
}

/// Returns the count and the sums before and after vouchers, of payments and of refunds.
fn totals(trades: &[Trade]) -> [(i64, String, String); 2] {
    [false, true].map(|is_refund| {
        let trades = trades.iter().filter(|trade| trade.is_refund == is_refund);
        let (count, fen) = trades.fold((0, 0), |(count, fen), trade| (count + 1, fen + trade.fen));
        (count, yuan(fen), yuan(fen - count))
    })
}

fn yuan(fen: i64) -> String {
    cny(fen).decimal()
}

fn cny(minor: i64) -> Money {
    Money {
        minor,
        currency: "CNY".into(),
    }
}

/// Returns an archive with names in GBK. Inner archives are not compressed again, as with the `zip` command.
pub(super) fn zip(entries: &[(&str, impl AsRef<[u8]>)]) -> Vec<u8> {
    let mut archive = ZipWriter::new(Cursor::new(Vec::new()));

    for (name, content) in entries {
        let method = if name.ends_with(".csv") {
            CompressionMethod::Deflated
        } else {
            CompressionMethod::Stored
        };
        let options = SimpleFileOptions::default().compression_method(method);

        archive
            .start_file_with_options(options.name(&GB18030.encode(name).0))
            .unwrap();
        archive.write_all(content.as_ref()).unwrap();
    }
    archive.finish().unwrap().into_inner()
}

pub(super) fn gzip(content: impl AsRef<[u8]>) -> Vec<u8> {
    let mut encoder = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
    encoder.write_all(content.as_ref()).unwrap();
    encoder.finish().unwrap()
}
