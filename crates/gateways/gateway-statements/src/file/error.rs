//! The reasons to reject a file. No message quotes a row, because rows identify customers.

use std::io;

use support::bilingual::Bilingual;
use support::both;

use super::limits::{
    ENTRIES_MAX, FILE_BYTES_MAX, LINE_BYTES_MAX, UNPACKED_BYTES_MAX, WORKBOOK_PART_BYTES_MAX, WORKBOOK_TEXTS_BYTES_MAX,
};

const USE_ORIGINAL: Bilingual = Bilingual::new(
    "; download the statement again, and use it without editing or saving it in a spreadsheet",
    "；请重新下载账单并直接使用，不要用表格软件编辑或另存",
);
const TRY_PORTAL: Bilingual = Bilingual::new(
    "; try again later, or give `overdue reconcile` the file from the merchant portal",
    "；请稍后重试，或把从商户平台下载的文件交给 `overdue reconcile`",
);

/// Reason why a file is not a complete statement. The message names the cause and the fix, but not the file.
#[derive(Debug, thiserror::Error)]
#[error("{}", self.message())]
pub enum FileError {
    /// The file cannot be read.
    Io(io::Error),
    /// The receiver of the rows was dropped.
    Cancelled,
    /// The file is of another kind. The text names the kind and the fix.
    Unsupported(Bilingual),
    /// The file exceeds a limit.
    TooLarge,
    /// A part of a workbook exceeds a limit.
    LargeWorkbook,
    /// The line with this number exceeds the limit.
    LongLine(u64),
    /// An archive or workbook cannot be unpacked.
    Damaged,
    /// The header lacks this column.
    MissingColumn(&'static str),
    /// The line with this number cannot be split into the header's columns.
    Columns(u64),
    /// A value is invalid.
    Value {
        /// Number of the line, from 1.
        line: u64,
        /// Name of the column.
        column: &'static str,
        /// Fault of the value.
        problem: Bilingual,
    },
    /// The totals with this label are missing or incomplete.
    MissingTotals(&'static str),
    /// The rows do not add up to a total.
    Totals {
        /// Label of the total.
        label: &'static str,
        /// Value in the file.
        stated: String,
        /// Count or sum of the rows.
        actual: String,
    },
    /// The line with this number is a row, although the statement has ended.
    AfterTotals(u64),
    /// An entry of an archive or a sheet of a workbook is invalid.
    Entry {
        /// Name of the entry, which is safe to print.
        name: String,
        /// Cause.
        error: Box<FileError>,
    },
}

impl FileError {
    /// Returns the message for a file that the user has given.
    #[must_use]
    pub fn message(&self) -> Bilingual {
        self.describe(USE_ORIGINAL)
    }

    /// Returns the message for a file that comes straight from the gateway, and so cannot have been edited.
    #[must_use]
    pub fn for_download(&self) -> String {
        self.describe(TRY_PORTAL).to_string()
    }

    fn describe(&self, advice: Bilingual) -> Bilingual {
        let (file, unpacked, line_kib) = (FILE_BYTES_MAX >> 30, UNPACKED_BYTES_MAX >> 30, LINE_BYTES_MAX >> 10);
        let (texts, part) = (WORKBOOK_TEXTS_BYTES_MAX >> 20, WORKBOOK_PART_BYTES_MAX >> 20);

        match self {
            Self::Io(error) => Bilingual::untranslated(error),
            Self::Cancelled => both!("reading was cancelled", "读取已取消"),
            Self::Unsupported(reason) => reason.clone(),
            Self::TooLarge => both!(
                "the file is too large: the limits are {file} GiB, {unpacked} GiB unpacked, and {ENTRIES_MAX} archive \
                 entries; use statements of shorter periods",
                "文件过大：上限为 {file} GiB，解压后 {unpacked} GiB，压缩包内 {ENTRIES_MAX} 个文件；请使用时间段更短的账单",
            ),
            Self::LargeWorkbook => both!(
                "the workbook is too large: the limits are {texts} MiB for all texts, and {part} MiB for one text or \
                 the styles; use the statement as CSV",
                "工作簿过大：全部文本的上限为 {texts} MiB，单个文本或样式为 {part} MiB；请使用 CSV 格式的账单",
            ),
            Self::LongLine(line) => {
                both!(
                    "line {line} is longer than {line_kib} KiB",
                    "第 {line} 行超过 {line_kib} KiB"
                ) + advice
            }
            Self::Damaged => both!(
                "the archive or workbook is truncated or damaged; download it again",
                "压缩包或工作簿不完整或已损坏；请重新下载",
            ),
            Self::MissingColumn(column) => {
                both!("the header lacks the column {column}", "表头缺少“{column}”列") + advice
            }
            Self::Columns(line) => {
                both!(
                    "line {line} is truncated, or its values do not match the columns of the header",
                    "第 {line} 行不完整，或其内容与表头的各列对不上",
                ) + advice
            }
            Self::Value { line, column, problem } => {
                both!("line {line}, column {column}: ", "第 {line} 行“{column}”列：") + problem.clone() + advice
            }
            Self::MissingTotals(label) => {
                both!(
                    "the totals ({label}) are missing or incomplete, so the file may be truncated",
                    "合计（{label}）缺失或不完整，文件可能被截断",
                ) + advice
            }
            Self::Totals { label, stated, actual } => {
                both!(
                    "the rows contradict the totals: {label} is {stated}, but the rows add up to {actual}",
                    "明细与合计不符：{label}为 {stated}，但明细相加为 {actual}",
                ) + advice
            }
            Self::AfterTotals(line) => both!(
                "line {line} is a row after the totals; keep each statement unchanged in its own file",
                "第 {line} 行是合计之后的明细；请把每份账单原样保存为单独的文件",
            ),
            Self::Entry { name, error } => both!("{name}: ", "{name}：") + error.describe(advice),
        }
    }
}

impl From<io::Error> for FileError {
    /// Recovers an error that has passed through a reader.
    fn from(error: io::Error) -> Self {
        error.downcast().unwrap_or_else(Self::Io)
    }
}
