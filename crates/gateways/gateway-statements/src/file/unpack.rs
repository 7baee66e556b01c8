//! Finds the statements in a plain file, a gzip file or a ZIP archive.

use std::cell::Cell;
use std::io::{self, BufReader, Read, Seek, SeekFrom};

use flate2::read::MultiGzDecoder;
use zip::ZipArchive;
use zip::result::ZipError;

use super::bill::{self, Bill, Overview, Sink};
use super::detect::{self, Content};
use super::error::FileError;
use super::limits::{ENTRIES_MAX, FILE_BYTES_MAX, UNPACKED_BYTES_MAX};
use super::metered::Metered;
use crate::summary::Summary;

/// Allows an archive of the gateways' own archives.
const DEPTH_MAX: u8 = 2;

/// Seekable input. As a trait object, it is compiled once for all callers.
pub(super) trait Input: Read + Seek {}

impl<T: Read + Seek> Input for T {}

/// Reads all statements of a file. There is at least one.
pub(super) fn read(file: &mut dyn Input, sink: Sink<'_>) -> Result<Vec<Summary>, FileError> {
    let bytes_left = &Cell::new(UNPACKED_BYTES_MAX);
    let mut unpacker = Unpacker {
        sink,
        bytes_left,
        entries: 0,
        bills: Vec::new(),
        overviews: Vec::new(),
        has_fund_flow: false,
        unread: None,
    };

    match file.seek(SeekFrom::End(0)) {
        Ok(bytes) if bytes > FILE_BYTES_MAX => return Err(FileError::TooLarge),
        Ok(_) => unpacker.file(file)?,
        Err(error) if error.kind() == io::ErrorKind::NotSeekable => {
            unpacker.stream(
                &mut Metered {
                    reader: file,
                    bytes_left,
                },
                0,
            )?;
        }
        Err(error) => return Err(error.into()),
    }

    unpacker.finish()
}

struct Unpacker<'a> {
    sink: Sink<'a>,
    bytes_left: &'a Cell<u64>,
    entries: usize,
    bills: Vec<Bill>,
    overviews: Vec<Overview>,
    has_fund_flow: bool,
    /// First entry that may be a statement in an unsupported form.
    unread: Option<FileError>,
}

impl Unpacker<'_> {
    fn file(&mut self, file: &mut dyn Input) -> Result<(), FileError> {
        file.rewind()?;
        let head = detect::head(file)?;
        file.rewind()?;

        if detect::is_zip(&head) {
            self.archive(file, 0)
        } else {
            self.stream(file, 0)
        }
    }

    fn stream(&mut self, input: &mut dyn Read, depth: u8) -> Result<(), FileError> {
        let head = detect::head(input)?;
        let mut whole = head.as_slice().chain(input);

        match detect::content(&head)? {
            Content::Zip | Content::Gzip if depth == DEPTH_MAX => {
                return Err(FileError::Unsupported(
                    "the archives are nested too deeply; unpack the outer one",
                ));
            }
            Content::Zip => {
                let mut copy = tempfile::spooled_tempfile(4 << 20);
                io::copy(&mut whole, &mut copy)?;
                self.archive(&mut copy, depth)?;
            }
            Content::Gzip => self.unpacked(MultiGzDecoder::new(whole), depth)?,
            Content::Bill(format, header) => self.bills.push(bill::read(format, &header, &mut whole, self.sink)?),
            Content::Overview(header) => self.overviews.push(Overview::read(&header, &mut whole)?),
            Content::FundFlow => self.has_fund_flow = true,
        }
        Ok(())
    }

    fn unpacked(&mut self, reader: impl Read, depth: u8) -> Result<(), FileError> {
        let bytes_left = self.bytes_left;

        self.stream(&mut Metered { reader, bytes_left }, depth + 1)
    }

    fn archive(&mut self, file: &mut dyn Input, depth: u8) -> Result<(), FileError> {
        let mut archive = ZipArchive::new(BufReader::new(file)).map_err(zip_error)?;
        self.check_directory(&mut archive)?;

        for index in 0..archive.len() {
            let entry = archive.by_index(index).map_err(zip_error)?;
            let name = entry_name(entry.name_raw());
            if entry.is_dir() || is_system_file(&name) {
                continue;
            }

            let Err(error) = self.unpacked(entry, depth) else {
                continue;
            };
            let is_unsupported = matches!(error, FileError::Unsupported(_));
            let error = FileError::Entry {
                name,
                error: Box::new(error),
            };

            if !is_unsupported {
                return Err(error);
            }
            self.unread.get_or_insert(error);
        }
        Ok(())
    }

    /// Rejects an archive before anything is unpacked, if its directory shows a reason.
    fn check_directory(&mut self, archive: &mut ZipArchive<impl Input>) -> Result<(), FileError> {
        // In a truncated archive, the library can find the directory of an inner one.
        if archive.offset() != 0 {
            return Err(FileError::Damaged);
        }
        if archive.has_duplicate_names() {
            return Err(FileError::Unsupported(
                "the archive has entries with the same name; pass the files separately",
            ));
        }
        if ["[Content_Types].xml", "META-INF/manifest.xml"]
            .iter()
            .any(|name| archive.index_for_name(name).is_some())
        {
            return Err(FileError::Unsupported(detect::WORKBOOK));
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
        let Some(first) = self.bills.first_mut() else {
            let reason = if self.has_fund_flow {
                detect::FUND_FLOW
            } else if self.overviews.is_empty() {
                "the archive is empty; download the statement again"
            } else {
                detect::ONLY_TOTALS
            };
            return Err(self.unread.unwrap_or(FileError::Unsupported(reason)));
        };

        if let Some(error) = self.unread {
            first.add_doubt(&format!("an entry of the archive was skipped: {error}"));
        }
        for overview in &self.overviews {
            overview.verify(&mut self.bills)?;
        }

        Ok(self.bills.into_iter().map(|bill| bill.summary).collect())
    }
}

fn zip_error(error: ZipError) -> FileError {
    match error {
        ZipError::Io(error) if error.raw_os_error().is_some() => FileError::Io(error),
        ZipError::UnsupportedArchive(ZipError::PASSWORD_REQUIRED) => {
            FileError::Unsupported("the archive is encrypted; unpack it with its password, and pass the CSV files")
        }
        ZipError::UnsupportedArchive(_) | ZipError::CompressionMethodNotSupported(_) => {
            FileError::Unsupported(detect::OTHER_ARCHIVE)
        }
        _ => FileError::Damaged,
    }
}

fn entry_name(raw: &[u8]) -> String {
    let name = str::from_utf8(raw).map_or_else(|_| encoding_rs::GB18030.decode(raw).0, Into::into);

    support::text::escape(&name)
}

/// Returns true for the files that macOS and Windows add to a folder.
fn is_system_file(path: &str) -> bool {
    path.split(['/', '\\'])
        .any(|name| name.starts_with("._") || ["__MACOSX", ".DS_Store", "Thumbs.db", "desktop.ini"].contains(&name))
}
