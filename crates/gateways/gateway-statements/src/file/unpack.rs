//! Finds the statements in a plain file, a gzip file, a ZIP archive or a workbook.

use std::cell::Cell;
use std::io::{self, BufReader, Read, Seek, SeekFrom};

use flate2::read::MultiGzDecoder;
use support::bilingual::Bilingual;
use support::both;
use zip::ZipArchive;
use zip::result::ZipError;

use super::bill::{self, Bill, Overview, Sink};
use super::detect::{self, Content};
use super::error::FileError;
use super::limits::{ENTRIES_MAX, FILE_BYTES_MAX, UNPACKED_BYTES_MAX};
use super::metered::Metered;
use super::{stripe, unsupported, workbook};
use crate::summary::Summary;

/// Allows an archive of the gateways' own archives.
const DEPTH_MAX: u8 = 2;

/// Seekable input. As a trait object, it is compiled once for all callers.
pub(super) trait Input: Read + Seek {}

impl<T: Read + Seek> Input for T {}

/// Reads all statements of a file. There is at least one.
pub(super) fn read(file: &mut dyn Input, name: &str, sink: Sink<'_>) -> Result<Vec<Summary>, FileError> {
    let bytes_left = &Cell::new(UNPACKED_BYTES_MAX);
    let mut unpacker = Unpacker {
        sink,
        bytes_left,
        entries: 0,
        bills: Vec::new(),
        overviews: Vec::new(),
        exports: Vec::new(),
        has_fund_flow: false,
        unread: None,
        unread_sheet: None,
    };
    let origin = Origin {
        name,
        depth: 0,
        is_sheet: false,
    };

    match file.seek(SeekFrom::End(0)) {
        Ok(bytes) if bytes > FILE_BYTES_MAX => return Err(FileError::TooLarge),
        Ok(_) => unpacker.file(file, origin)?,
        Err(error) if error.kind() == io::ErrorKind::NotSeekable => {
            unpacker.stream(
                &mut Metered {
                    reader: file,
                    bytes_left,
                },
                origin,
            )?;
        }
        Err(error) => return Err(error.into()),
    }

    unpacker.finish()
}

/// Place of some bytes.
#[derive(Clone, Copy)]
struct Origin<'a> {
    name: &'a str,
    /// Number of archives around them.
    depth: u8,
    is_sheet: bool,
}

struct Unpacker<'a> {
    sink: Sink<'a>,
    bytes_left: &'a Cell<u64>,
    entries: usize,
    bills: Vec<Bill>,
    overviews: Vec<Overview>,
    /// Statements of Stripe, which have no totals.
    exports: Vec<Summary>,
    has_fund_flow: bool,
    /// First entry that may be a statement in an unsupported form.
    unread: Option<FileError>,
    /// First sheet that is not a statement. It is no reason for doubt, because people add notes and pivot tables.
    unread_sheet: Option<FileError>,
}

impl Unpacker<'_> {
    fn file(&mut self, file: &mut dyn Input, origin: Origin<'_>) -> Result<(), FileError> {
        file.rewind()?;
        let head = detect::head(file)?;
        file.rewind()?;

        if detect::is_zip(&head) {
            self.archive(file, origin)
        } else {
            self.stream(file, origin)
        }
    }

    fn stream(&mut self, input: &mut dyn Read, origin: Origin<'_>) -> Result<(), FileError> {
        let head = detect::head(input)?;
        let mut whole = head.as_slice().chain(input);

        match detect::content(&head)? {
            Content::Zip | Content::Gzip if origin.depth >= DEPTH_MAX => {
                return Err(FileError::Unsupported(both!(
                    "the archives are nested too deeply; unpack the outer one",
                    "压缩包嵌套过深；请先解压最外层",
                )));
            }
            Content::Zip => {
                let mut copy = tempfile::spooled_tempfile(4 << 20);
                io::copy(&mut whole, &mut copy)?;
                self.archive(&mut copy, origin)?;
            }
            Content::Gzip => self.unpacked(&mut MultiGzDecoder::new(whole), origin)?,
            Content::Bill(format, mut header) => {
                header.is_from_sheet = origin.is_sheet;
                let bill = bill::read(format, &header, origin.name, &mut whole, self.sink)?;
                self.bills.push(bill);
            }
            Content::Overview(header) => self.overviews.push(Overview::read(&header, origin.name, &mut whole)?),
            Content::StripePayments(header) => self.exports.push(stripe::read(&header, &mut whole, self.sink)?),
            Content::FundFlow => self.has_fund_flow = true,
        }
        Ok(())
    }

    fn unpacked(&mut self, reader: &mut dyn Read, mut origin: Origin<'_>) -> Result<(), FileError> {
        let bytes_left = self.bytes_left;
        origin.depth += 1;

        self.stream(&mut Metered { reader, bytes_left }, origin)
    }

    fn archive(&mut self, file: &mut dyn Input, origin: Origin<'_>) -> Result<(), FileError> {
        let mut archive = ZipArchive::new(BufReader::new(file)).map_err(zip_error)?;
        self.check_directory(&mut archive)?;

        if workbook::is_workbook(&archive) {
            let origin = Origin {
                is_sheet: true,
                ..origin
            };
            return workbook::read(archive, self.bytes_left, &mut |name, sheet| {
                self.entry(name, sheet, origin)
            });
        }
        if ["[Content_Types].xml", "META-INF/manifest.xml"]
            .iter()
            .any(|name| archive.index_for_name(name).is_some())
        {
            return Err(FileError::Unsupported(unsupported::OTHER_DOCUMENT));
        }

        for index in 0..archive.len() {
            let mut entry = archive.by_index(index).map_err(zip_error)?;
            let name = entry_name(entry.name_raw());

            if !entry.is_dir() && !is_system_file(&name) {
                let path = &format!("{}/{name}", origin.name);
                self.entry(&name, &mut entry, Origin { name: path, ..origin })?;
            }
        }
        Ok(())
    }

    /// Reads an entry of an archive or a sheet of a workbook. One of an unsupported kind is only remembered.
    fn entry(&mut self, name: &str, reader: &mut dyn Read, origin: Origin<'_>) -> Result<(), FileError> {
        let Err(error) = self.unpacked(reader, origin) else {
            return Ok(());
        };
        let is_unsupported = matches!(error, FileError::Unsupported(_));
        let error = FileError::Entry {
            name: support::text::escape(name),
            error: Box::new(error),
        };

        if !is_unsupported {
            return Err(error);
        }
        let first = if origin.is_sheet {
            &mut self.unread_sheet
        } else {
            &mut self.unread
        };
        first.get_or_insert(error);
        Ok(())
    }

    /// Rejects an archive before anything is unpacked, if its directory shows a reason.
    fn check_directory(&mut self, archive: &mut ZipArchive<impl Input>) -> Result<(), FileError> {
        // In a truncated archive, the library can find the directory of an inner one.
        if archive.offset() != 0 {
            return Err(FileError::Damaged);
        }
        if archive.has_duplicate_names() {
            return Err(FileError::Unsupported(both!(
                "the archive has entries with the same name; pass the files separately",
                "压缩包内有同名文件；请分别传入这些文件",
            )));
        }

        let mut bytes = 0_u64;
        for index in 0..archive.len() {
            bytes = bytes.saturating_add(archive.by_index_raw(index).map_err(zip_error)?.size());
            self.entries += 1;

            if self.entries > ENTRIES_MAX || bytes > self.bytes_left.get() {
                return Err(FileError::TooLarge);
            }
        }
        Ok(())
    }

    fn finish(mut self) -> Result<Vec<Summary>, FileError> {
        if self.bills.is_empty() && self.exports.is_empty() {
            let reason = if self.has_fund_flow {
                unsupported::FUND_FLOW
            } else if self.overviews.is_empty() {
                unsupported::EMPTY
            } else {
                unsupported::ONLY_TOTALS
            };
            return Err(self
                .unread
                .or(self.unread_sheet)
                .unwrap_or(FileError::Unsupported(reason)));
        }

        for overview in &self.overviews {
            overview.verify(&mut self.bills)?;
        }
        let mut summaries = Vec::from_iter(self.bills.into_iter().map(Bill::into_summary).chain(self.exports));

        if let Some(error) = self.unread {
            let skipped = both!("an entry of the archive was skipped: ", "已跳过压缩包中的一个文件：");
            summaries[0].add_doubt(skipped + error.message());
        }
        if let Some(error) = self.unread_sheet {
            let skipped = both!("a sheet was skipped: ", "已跳过一个工作表：") + error.message();
            summaries[0].limitation = Bilingual::clauses(summaries[0].limitation.take().into_iter().chain([skipped]));
        }
        Ok(summaries)
    }
}

fn zip_error(error: ZipError) -> FileError {
    match error {
        ZipError::Io(error) if error.raw_os_error().is_some() => FileError::Io(error),
        ZipError::UnsupportedArchive(ZipError::PASSWORD_REQUIRED) => FileError::Unsupported(both!(
            "the archive is encrypted; unpack it with its password, and pass the CSV files",
            "压缩包已加密；请用密码解压，再传入其中的 CSV 文件",
        )),
        ZipError::UnsupportedArchive(_) | ZipError::CompressionMethodNotSupported(_) => {
            FileError::Unsupported(unsupported::OTHER_ARCHIVE)
        }
        _ => FileError::Damaged,
    }
}

fn entry_name(raw: &[u8]) -> String {
    str::from_utf8(raw).map_or_else(|_| encoding_rs::GB18030.decode(raw).0.into_owned(), str::to_owned)
}

/// Returns true for the files that macOS and Windows add to a folder.
fn is_system_file(path: &str) -> bool {
    path.split(['/', '\\'])
        .any(|name| name.starts_with("._") || ["__MACOSX", ".DS_Store", "Thumbs.db", "desktop.ini"].contains(&name))
}
