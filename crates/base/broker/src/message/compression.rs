//! Decompression of message bodies, because a shop's framework, such as Spring or Celery, may compress what it
//! publishes.

use std::borrow::Cow;
use std::io::Read;

use flate2::read::{DeflateDecoder, MultiGzDecoder, ZlibDecoder};
use lapin::BasicProperties;

use super::decode_error::{BODY_BYTES_MAX, DecodeError};
use super::headers::{COMPRESSION_HEADER, text};

/// Compressions that other publishers use, and that are not supported.
#[rustfmt::skip]
const UNSUPPORTED: [&str; 12] = [
    "application/x-bz2", "application/x-brotli", "application/x-lzma", "application/zstd", "br", "brotli", "bzip2",
    "compress", "lz4", "snappy", "xz", "zstd",
];

/// Returns the name of a message's compression, from Celery's header `compression` or else from the content encoding.
/// Many clients write a character set as the content encoding, which `decompressed` then ignores.
pub(crate) fn compression_of(properties: &BasicProperties) -> Option<String> {
    let by_header = properties
        .headers()
        .as_ref()
        .and_then(|headers| text(headers, COMPRESSION_HEADER));

    // The header counts only if it holds a media type, as Celery's does, because other publishers may use the same name
    // for something else.
    by_header
        .filter(|name| name.starts_with("application/"))
        .or_else(|| Some(properties.content_encoding().as_ref()?.as_str().to_owned()))
}

/// Decompresses a body. With an unknown name of a compression, the body is returned unchanged, because publishers can
/// write anything into that property. Only the first part of the name counts, because Spring writes `gzip:UTF-8`.
pub(crate) fn decompressed<'a>(compression: Option<&str>, body: &'a [u8]) -> Result<Cow<'a, [u8]>, DecodeError> {
    let name = compression
        .unwrap_or_default()
        .split([':', ',', ';'])
        .next()
        .unwrap_or_default();
    let name = name.trim().to_ascii_lowercase();

    let mut output = Vec::new();
    // The output is cut one byte after the maximum, by which the caller recognises a body that is too large.
    let output_bytes_max = BODY_BYTES_MAX as u64 + 1;
    let result = match name.as_str() {
        // The body's first bytes decide the format, because Celery's library kombu labels zlib as `application/x-gzip`.
        "gzip" | "x-gzip" | "application/x-gzip" | "application/gzip" | "deflate" | "zlib" => {
            if body.starts_with(&GZIP_MAGIC) {
                MultiGzDecoder::new(body)
                    .take(output_bytes_max)
                    .read_to_end(&mut output)
            } else if name == "deflate" && !has_zlib_header(body) {
                // Some libraries, such as .NET's `DeflateStream`, leave out the header of zlib.
                DeflateDecoder::new(body)
                    .take(output_bytes_max)
                    .read_to_end(&mut output)
            } else {
                ZlibDecoder::new(body).take(output_bytes_max).read_to_end(&mut output)
            }
        }
        // A body that is valid UTF-8 counts as uncompressed, even if the properties name an unsupported compression.
        name if UNSUPPORTED.contains(&name) && std::str::from_utf8(body).is_err() => {
            return Err(DecodeError::OtherCompression(name.to_owned()));
        }
        _ => return Ok(Cow::Borrowed(body)),
    };

    result.map_err(|error| DecodeError::NotCompressed(name, error.to_string()))?;
    Ok(Cow::Owned(output))
}

/// First bytes of gzip's format.
const GZIP_MAGIC: [u8; 2] = [0x1f, 0x8b];

/// Returns true if the body starts with a header of zlib (<https://www.rfc-editor.org/rfc/rfc1950#section-2.2>).
fn has_zlib_header(body: &[u8]) -> bool {
    const METHOD_DEFLATE: u8 = 8;

    let &[method, flags, ..] = body else { return false };
    let has_valid_checksum = u16::from_be_bytes([method, flags]).is_multiple_of(31);

    method & 0x0f == METHOD_DEFLATE && has_valid_checksum
}

#[cfg(test)]
mod tests {
    use std::io::Write;

    use flate2::Compression;
    use flate2::write::{DeflateEncoder, GzEncoder, ZlibEncoder};

    use super::*;

    #[test]
    fn body_is_decompressed_according_to_its_encoding() {
        let mut gzip = GzEncoder::new(Vec::new(), Compression::default());
        gzip.write_all(b"842317").unwrap();
        let gzip = gzip.finish().unwrap();

        let mut zlib = ZlibEncoder::new(Vec::new(), Compression::default());
        zlib.write_all(b"842317").unwrap();
        let zlib = zlib.finish().unwrap();

        let mut raw = DeflateEncoder::new(Vec::new(), Compression::default());
        raw.write_all(b"842317").unwrap();
        let raw = raw.finish().unwrap();

        for (encoding, body) in [
            (Some("gzip"), &gzip[..]),
            (Some("GZIP"), &gzip),
            (Some("gzip:UTF-8"), &gzip),
            (Some("x-gzip"), &gzip),
            (Some("deflate"), &zlib),
            (Some("deflate"), &raw),
            (Some("application/x-gzip"), &zlib),
            (Some("zstd"), b"842317"),
            (None, b"842317"),
            (Some("utf-8"), b"842317"),
            (Some(""), b"842317"),
        ] {
            assert_eq!(*decompressed(encoding, body).unwrap(), *b"842317", "{encoding:?}");
        }
    }

    #[test]
    fn plain_body_that_is_marked_as_compressed_is_an_error() {
        assert!(matches!(
            decompressed(Some("gzip"), b"842317"),
            Err(DecodeError::NotCompressed(..))
        ));
    }

    #[test]
    fn unsupported_compression_is_an_error() {
        let zstd = b"\x28\xb5\x2f\xfd\x04\x58\x31\x00\x00842317";
        assert!(matches!(
            decompressed(Some("zstd"), zstd),
            Err(DecodeError::OtherCompression(_))
        ));
    }

    #[test]
    fn decompression_stops_once_a_body_is_too_large() {
        let mut bomb = GzEncoder::new(Vec::new(), Compression::default());
        bomb.write_all(&vec![b'9'; 100 * BODY_BYTES_MAX]).unwrap();

        assert_eq!(
            decompressed(Some("gzip"), &bomb.finish().unwrap()).unwrap().len(),
            BODY_BYTES_MAX + 1
        );
    }
}
