//! Alipay's statement of the type `trade`: a ZIP archive with a list and an overview, whose names and contents are GBK.

use std::io::{self, Cursor, Write};

use encoding_rs::GBK;
use time::{Date, Duration};
use zip::ZipWriter;
use zip::write::SimpleFileOptions;

use super::rows::{Row, join, settled, voucher};
use crate::InjectedFault;
use crate::formats::{format_beijing_time, format_yuan};

const ACCOUNT: &str = "20880000000000010156";
const RULE: &str = "----------------------------------------";

const LIST_HEADER: &str = "支付宝交易号,商户订单号,业务类型,商品名称,创建时间,完成时间,门店编号,门店名称,操作员,\
    终端号,对方账户,订单金额（元）,商家实收（元）,支付宝红包（元）,集分宝（元）,支付宝优惠（元）,商家优惠（元）,\
    券核销金额（元）,券名称,商家红包消费金额（元）,卡消费金额（元）,退款批次号/请求号,服务费（元）,分润（元）,备注";
const OVERVIEW_HEADER: &str = "门店编号,门店名称,交易订单总笔数,退款订单总笔数,订单金额（元）,商家实收（元）,\
    支付宝优惠（元）,商家优惠（元）,卡消费金额（元）,服务费（元）,分润（元）,实收净额（元）";

/// Returns the archive. The overview comes first, so that clients fail if they read only the first entry.
pub(super) fn archive(day: Date, rows: &[Row], faults: &[InjectedFault]) -> io::Result<Vec<u8>> {
    let mut archive = ZipWriter::new(Cursor::new(Vec::new()));

    for (suffix, text) in [("(汇总)", overview(day, rows)), ("", list(day, rows, faults))] {
        let name = format!("{ACCOUNT}_{}_业务明细{suffix}.csv", day.to_string().replace('-', ""));

        archive.start_file_with_options(SimpleFileOptions::default().name(&GBK.encode(&name).0))?;
        archive.write_all(&GBK.encode(&text).0)?;
    }

    Ok(archive.finish()?.into_inner())
}

fn overview(day: Date, rows: &[Row]) -> String {
    let sum = |amount: fn(&Row) -> i64| format_yuan(rows.iter().map(amount).sum());
    let (payments, refunds) = counts(rows);

    let total = format!(
        "合计\t,\t,{payments},{refunds},{},{},0.00,{},0.00,{},0.00,{}",
        sum(signed_minor),
        sum(|row| settled(signed_minor(row))),
        sum(|row| voucher(signed_minor(row))),
        sum(|row| -row.fee_minor()),
        sum(|row| settled(signed_minor(row)) - row.fee_minor()),
    );
    let end = format!("#{RULE}业务汇总列表结束{RULE}\n{}", export_time(day));

    join(head("业务汇总", day, OVERVIEW_HEADER), vec![total], end, &[])
}

fn list(day: Date, rows: &[Row], faults: &[InjectedFault]) -> String {
    let sum = |amount: fn(&Row) -> i64| format_yuan(rows.iter().map(amount).sum());
    let (payments, refunds) = counts(rows);

    let summary = format!(
        "#{RULE}业务明细列表结束{RULE}\n\
         #交易合计：{payments}笔，商家实收共{}元，商家优惠共{}元\n\
         #退款合计：{refunds}笔，商家实收退款共{}元，商家优惠退款共{}元\n{}",
        sum(|row| settled(row.paid_minor())),
        sum(|row| voucher(row.paid_minor())),
        sum(|row| -settled(row.refunded_minor())),
        sum(|row| -voucher(row.refunded_minor())),
        export_time(day),
    );

    join(
        head("业务明细", day, LIST_HEADER),
        rows.iter().map(line).collect(),
        summary,
        faults,
    )
}

/// Formats a row. Alipay documents no quoting, so the comma in the product's name has none, which is the hardest case.
fn line(row: &Row) -> String {
    let (kind, refund_no) = row.refund.as_ref().map_or(("交易", ""), |(no, _)| ("退款", no));

    format!(
        "{transaction_id}\t,{trade_no}\t,{kind}\t,绿茶,250克,{created},{completed},\t,\t,\t,\t,*明(138****0000)\t,\
         {amount},{settled},0.00,0.00,0.00,{voucher},0.00,,0.00\t,0.00,{refund_no}\t,{fee},0.00,",
        transaction_id = row.trade.transaction_id.as_deref().unwrap_or_default(),
        trade_no = row.trade_no,
        created = format_beijing_time(row.trade.paid_at.unwrap_or(row.at)),
        completed = format_beijing_time(row.at),
        amount = format_yuan(signed_minor(row)),
        settled = format_yuan(settled(signed_minor(row))),
        voucher = format_yuan(voucher(signed_minor(row))),
        fee = format_yuan(-row.fee_minor()),
    )
}

/// Returns the numbers of payments and of refunds.
fn counts(rows: &[Row]) -> (usize, usize) {
    let refunds = rows.iter().filter(|row| row.refund.is_some()).count();
    (rows.len() - refunds, refunds)
}

fn signed_minor(row: &Row) -> i64 {
    row.paid_minor() - row.refunded_minor()
}

/// Returns the lines before the rows: title, account, period and column names.
fn head(title: &str, day: Date, header: &str) -> String {
    format!(
        "#支付宝{title}查询\n#账号：[{ACCOUNT}]\n#起始日期：[{} 00:00:00]   终止日期：[{} 00:00:00]\n\
         #{RULE}{title}列表{RULE}\n{header}",
        format_day(day),
        format_day(day + Duration::DAY),
    )
}

fn export_time(day: Date) -> String {
    format!("#导出时间：[{} 06:00:00]", format_day(day + Duration::DAY))
}

fn format_day(day: Date) -> String {
    format!("{}年{:02}月{:02}日", day.year(), u8::from(day.month()), day.day())
}
