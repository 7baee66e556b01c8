//! Assigns the pieces of a line to columns. A delimiter in free text makes extra pieces, so the columns after such
//! text are found by their shapes, like the parts of a glob pattern between its stars.

use super::header::Header;
use super::record::{Field, Record};
use super::value::{self, Decimal};
use crate::file::error::FileError;

/// Columns of a file.
pub(crate) struct Layout {
    shapes: Vec<Shape>,
    /// True if a spreadsheet has filled the lines up to the widest, so that their length proves nothing.
    is_padded: bool,
    /// Name and position of each field's column.
    columns: [Option<(&'static str, usize)>; Field::COUNT],
}

impl Layout {
    /// Finds each field under the first of its names that the header has.
    pub(crate) fn new(header: &Header, fields: &[(Field, &[&'static str])]) -> Result<Self, FileError> {
        let mut columns = [None; Field::COUNT];

        for (field, names) in fields {
            let column = names.iter().find_map(|name| Some((*name, header.position(name)?)));
            if column.is_none() && !field.is_optional() {
                return Err(FileError::MissingColumn(names[0]));
            }
            columns[*field as usize] = column;
        }

        let width = header
            .names
            .iter()
            .rposition(|name| !name.is_empty())
            .map_or(0, |last| last + 1);
        Ok(Self {
            shapes: header.names[..width].iter().map(|name| Shape::of(name)).collect(),
            is_padded: width < header.names.len(),
            columns,
        })
    }

    pub(crate) fn has(&self, field: Field) -> bool {
        self.columns[field as usize].is_some()
    }

    /// Returns true if a line with this many pieces has one per column.
    pub(super) fn has_width(&self, pieces: usize) -> bool {
        pieces == self.shapes.len() && !self.is_padded
    }

    /// Returns the values of a row whose free text is quoted, so that each column has one piece.
    pub(super) fn exact_record<'a>(&self, line: u64, pieces: &[&'a str]) -> Result<Record<'a>, FileError> {
        match pieces.get(self.shapes.len()..) {
            Some(rest) if rest.iter().all(|piece| piece.is_empty()) => self.pick(line, pieces, |column| column),
            _ => Err(FileError::Columns(line)),
        }
    }

    /// Returns the values of a row, or the reason why the pieces are not one.
    pub(super) fn record<'a>(&self, line: u64, pieces: &[&'a str]) -> Result<Record<'a>, FileError> {
        // The width alone proves nothing, because a spreadsheet may drop the empty last cell of a shifted row.
        let fits = |(shape, piece): (&Shape, &&str)| shape.fits(piece);
        if self.has_width(pieces.len()) && self.shapes.iter().zip(pieces).all(fits) {
            return self.pick(line, pieces, |column| column);
        }

        let filled = pieces
            .iter()
            .rposition(|piece| !value::bare(piece).is_empty())
            .map_or(0, |last| last + 1);
        let mut used = self.columns.iter().flatten();
        let placements = self
            .placements(&pieces[..filled], &[Shape::FreeText])
            .or_else(|| self.placements(&pieces[..filled], &[Shape::FreeText, Shape::Name]));

        match placements {
            // Free text that imitates other columns allows several placements. None of them is trusted.
            Some([first, last]) if used.all(|&(_, column)| first[column] == last[column]) => {
                self.pick(line, pieces, |column| first[column])
            }
            None if (filled..=pieces.len()).contains(&self.shapes.len()) => self.pick(line, pieces, |column| column),
            _ => Err(FileError::Columns(line)),
        }
    }

    /// Returns the first and the last possible position of each column, if those with a `wide` shape can have
    /// several pieces.
    fn placements(&self, pieces: &[&str], wide: &[Shape]) -> Option<[Vec<usize>; 2]> {
        let runs: Vec<_> = self.shapes.split_inclusive(|shape| wide.contains(shape)).collect();
        let end = pieces.len() + self.shapes.len();
        let fits = |index: usize, start: usize| {
            let run = runs[index];
            let leaves_pieces = !run.iter().any(|shape| wide.contains(shape)) && start + run.len() < pieces.len();

            (index > 0 || start == 0)
                && !leaves_pieces
                && run
                    .iter()
                    .zip(start..)
                    .all(|(shape, at)| shape.fits(pieces.get(at).unwrap_or(&"")))
        };

        let mut first = Vec::new();
        for (index, run) in runs.iter().enumerate() {
            let earliest = first.last().map_or(0, |previous| previous + 1);
            let start = (earliest..=end - run.len()).find(|start| fits(index, *start))?;
            first.extend(start..start + run.len());
        }

        let mut last: Vec<usize> = Vec::new();
        for (index, run) in runs.iter().enumerate().rev() {
            let latest = last.last().unwrap_or(&end).checked_sub(run.len())?;
            let start = (0..=latest).rfind(|start| fits(index, *start))?;
            last.extend((start..start + run.len()).rev());
        }
        last.reverse();

        Some([first, last])
    }

    fn pick<'a>(
        &self,
        line: u64,
        pieces: &[&'a str],
        position: impl Fn(usize) -> usize,
    ) -> Result<Record<'a>, FileError> {
        let mut cells = [("", ""); Field::COUNT];
        for (cell, column) in cells.iter_mut().zip(self.columns) {
            if let Some((name, column)) = column {
                *cell = (name, *pieces.get(position(column)).ok_or(FileError::Columns(line))?);
            }
        }

        let record = Record { line, cells };
        record.time(Field::Time)?;
        for field in Field::AMOUNTS {
            record.decimal(field)?;
        }

        Ok(record)
    }
}

/// Values that a column can have.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Shape {
    /// Text that may contain delimiters.
    FreeText,
    /// Text that is assumed to contain delimiters only if the row fits in no other way.
    Name,
    Time,
    /// Follows the times, and so separates them from a time at the end of a product name.
    StoreNumber,
    /// Stands between amounts, and is not one.
    RefundNumber,
    Number,
    Any,
}

impl Shape {
    fn of(name: &str) -> Self {
        match name {
            "商品名称" | "商户数据包" | "备注" => Self::FreeText,
            "门店名称" | "对方账户" | "对方账号" | "券名称" => Self::Name,
            "退款批次号/请求号" => Self::RefundNumber,
            "交易时间" | "创建时间" | "完成时间" | "发生时间" => Self::Time,
            "门店编号" => Self::StoreNumber,
            _ if ["金额", "余额", "实收", "红包", "集分宝", "优惠", "费", "分润"]
                .iter()
                .any(|end| name.ends_with(end)) =>
            {
                Self::Number
            }
            _ => Self::Any,
        }
    }

    fn fits(self, piece: &str) -> bool {
        match self {
            Self::FreeText | Self::Name | Self::Any => true,
            Self::RefundNumber => !(piece.contains('.') && Self::Number.fits(piece)),
            Self::Time => value::time(value::bare(piece)).is_some(),
            Self::StoreNumber => !Self::Time.fits(piece),
            Self::Number => Decimal::parse(value::bare(piece)).is_some(),
        }
    }
}
