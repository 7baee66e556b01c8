//! A filter between the socket and the AMQP library, which replaces properties that the library cannot read.
//!
//! Any publisher can send properties that are not UTF-8, or headers nested so deeply that reading them overflows a
//! thread's stack. The library would close its connection, or the process would crash, and the broker would deliver the
//! message again. The guard replaces such properties by a header that contains their bytes. A larger stack for the
//! library's thread would not help, because copying and dropping the headers is recursive, too, and happens on other
//! threads.
//!
//! RabbitMQ sends all properties of a message in one frame of any size, but the library closes a connection when a
//! frame is larger than agreed. If the properties exceed the agreed size, the guard removes the largest headers.
//!
//! The broker sends a stream of frames, each with this layout:
//!
//! ```text
//! type (1 byte) | channel (2) | size of the payload (4) | payload | end marker (1)
//! ```
//!
//! A message arrives as a method frame with its routing key, a header frame with its properties, and body frames. The
//! guard buffers method and header frames, and rewrites them if necessary. All other frames pass through unread.
//!
//! The layout of frames and properties is that of AMQP 0-9-1
//! (<https://www.rabbitmq.com/resources/specs/amqp0-9-1.pdf>, sections 2.3.5, 4.2.3 to 4.2.6).

mod headers;
mod reader;

use std::collections::HashMap;
use std::sync::{Arc, OnceLock};

use self::headers::without_largest_headers;
use self::reader::{DEPTH_MAX, FLAG_HEADERS, Reader, add_bytes, length};

/// Header with the original bytes of unreadable properties: property flags and property list.
pub(crate) const UNREADABLE_HEADER: &str = "x-overdue-unreadable";

/// Header with the original bytes of a routing key that is not UTF-8.
pub(crate) const UNREADABLE_KEY_HEADER: &str = "x-overdue-unreadable-key";

/// Filters the bytes that the broker sends. It accepts them in pieces of any size.
pub(crate) struct FrameGuard {
    /// Bytes of a frame that has not arrived completely.
    partial_frame: Vec<u8>,
    /// Number of bytes that remain of a frame that the guard passes on without inspecting it, such as a message's body.
    bytes_to_pass: usize,
    /// Routing keys that were not UTF-8, by channel. Each is kept until the message's properties arrive in the
    /// channel's next frame, and is then added to them as a header.
    unreadable_keys: HashMap<u16, Vec<u8>>,
    /// Maximum frame size on which client and broker have agreed.
    frame_bytes_max: usize,
    /// Version in the broker's greeting, which the library does not expose.
    version: Arc<OnceLock<String>>,
}

/// Size of a frame's type, channel and length, which precede its payload.
const FRAME_PREFIX_BYTES: usize = 7;
/// Last byte of every frame.
const FRAME_END: u8 = 0xce;
/// Size of a frame without its payload: the prefix and `FRAME_END`.
const FRAME_OVERHEAD_BYTES: usize = FRAME_PREFIX_BYTES + 1;

/// Type of a method frame.
const METHOD: u8 = 1;
/// Type of a header frame, which has all properties of a message. The table of headers is one of these properties.
const HEADER: u8 = 2;

/// Offset of the properties in a header frame's payload, after class ID (2 bytes), weight (2) and body size (8).
const PROPERTIES_OFFSET: usize = 12;

/// Class and method IDs of the methods that the guard reads.
const CONNECTION_START: (u16, u16) = (10, 10);
const CONNECTION_TUNE: (u16, u16) = (10, 30);
const BASIC_RETURN: (u16, u16) = (60, 50);
const BASIC_DELIVER: (u16, u16) = (60, 60);
const BASIC_GET_OK: (u16, u16) = (60, 71);

/// Size of a delivery tag and the flag `redelivered`.
const TAG_AND_FLAG_BYTES: usize = 8 + 1;

/// Maximum size of a frame that the guard reads. Larger ones go to the library unread. RabbitMQ accepts messages of 16
/// MiB, and one that was published through AMQP 1.0 may consist of properties alone.
const INSPECTED_FRAME_BYTES_MAX: usize = 20 * 1024 * 1024;

/// Maximum frame size if the client requests none. The broker may lower it in `connection.tune`.
const FRAME_BYTES_MAX: usize = 128 * 1024;

/// Flags of the properties that have a fixed size.
const FLAG_DELIVERY_MODE: u16 = 1 << 12;
const FLAG_PRIORITY: u16 = 1 << 11;
const FLAG_TIMESTAMP: u16 = 1 << 6;

/// The two lowest flags, for which the specification defines no property.
const FLAGS_UNDEFINED: u16 = 0b11;

const DELIVERY_MODE_PERSISTENT: u8 = 2;

impl FrameGuard {
    /// Creates a guard for one connection. `frame_bytes_max` is the frame size that the client requests, or 0 to accept
    /// the broker's.
    pub(crate) fn new(frame_bytes_max: u32) -> Self {
        let requested = usize::try_from(frame_bytes_max).unwrap_or(0);
        let frame_bytes_max = if requested == 0 { FRAME_BYTES_MAX } else { requested };

        Self {
            partial_frame: Vec::new(),
            bytes_to_pass: 0,
            unreadable_keys: HashMap::new(),
            frame_bytes_max,
            version: Arc::default(),
        }
    }

    /// Makes the guard store the broker's version in this slot.
    pub(crate) fn with_version_slot(self, version: Arc<OnceLock<String>>) -> Self {
        Self { version, ..self }
    }

    /// Reads bytes from the broker, and appends the bytes for the library to `out`.
    pub(crate) fn filter(&mut self, mut bytes: &[u8], out: &mut Vec<u8>) {
        while !bytes.is_empty() {
            let consumed = if self.bytes_to_pass > 0 {
                self.pass_through(bytes, out)
            } else if self.partial_frame.len() < FRAME_PREFIX_BYTES {
                self.read_prefix(bytes, out)
            } else {
                self.read_payload(bytes, out)
            };

            bytes = &bytes[consumed..];
        }
    }

    /// Copies the rest of a frame that is not inspected. Returns the number of bytes consumed.
    fn pass_through(&mut self, bytes: &[u8], out: &mut Vec<u8>) -> usize {
        let consumed = self.bytes_to_pass.min(bytes.len());
        out.extend_from_slice(&bytes[..consumed]);
        self.bytes_to_pass -= consumed;

        consumed
    }

    /// Buffers a frame's prefix, and then decides whether to inspect the frame. Returns the number of bytes consumed.
    fn read_prefix(&mut self, bytes: &[u8], out: &mut Vec<u8>) -> usize {
        let consumed = self.buffer_up_to(FRAME_PREFIX_BYTES, bytes);
        if self.partial_frame.len() < FRAME_PREFIX_BYTES {
            return consumed;
        }

        let frame_type = self.partial_frame[0];
        let size = frame_size(&self.partial_frame);
        let is_inspected = matches!(frame_type, METHOD | HEADER) && size <= INSPECTED_FRAME_BYTES_MAX;
        if !is_inspected {
            out.append(&mut self.partial_frame);
            self.bytes_to_pass = size - FRAME_PREFIX_BYTES;
        }

        consumed
    }

    /// Buffers the rest of a frame, and filters it once it is complete. Returns the number of bytes consumed.
    fn read_payload(&mut self, bytes: &[u8], out: &mut Vec<u8>) -> usize {
        let size = frame_size(&self.partial_frame);
        let consumed = self.buffer_up_to(size, bytes);

        if self.partial_frame.len() == size {
            let frame = std::mem::take(&mut self.partial_frame);
            self.filter_frame(&frame, out);
        }

        consumed
    }

    /// Appends to `partial_frame` until it has this size, or `bytes` ends. Returns the number of bytes consumed.
    fn buffer_up_to(&mut self, size: usize, bytes: &[u8]) -> usize {
        let missing = size - self.partial_frame.len();
        let consumed = missing.min(bytes.len());
        self.partial_frame.extend_from_slice(&bytes[..consumed]);

        consumed
    }

    /// Appends a complete method or header frame to `out`, with another payload if the library could not read it.
    fn filter_frame(&mut self, frame: &[u8], out: &mut Vec<u8>) {
        let frame_type = frame[0];
        let channel = u16::from_be_bytes([frame[1], frame[2]]);
        let payload = &frame[FRAME_PREFIX_BYTES..frame.len() - 1];

        let replaced = match frame_type {
            METHOD => self.rewrite_method(channel, payload),
            _ => self.rewrite_properties(channel, payload),
        };

        match replaced {
            None => out.extend_from_slice(frame),
            Some(payload) => {
                out.push(frame_type);
                out.extend_from_slice(&channel.to_be_bytes());
                out.extend_from_slice(&length(&payload));
                out.extend_from_slice(&payload);
                out.push(FRAME_END);
            }
        }
    }

    /// Returns a replacement for the payload of a method frame, or `None` if the library can read it.
    fn rewrite_method(&mut self, channel: u16, payload: &[u8]) -> Option<Vec<u8>> {
        let mut rest = Reader(payload);
        let class = rest.u16()?;
        let method = rest.u16()?;

        match (class, method) {
            // These two methods are never rewritten. The guard only reads the broker's version and maximum frame size.
            CONNECTION_START => {
                let _protocol_version = rest.u16()?;
                let version = rest.text_in_table("version")?;
                self.version.get_or_init(|| version.to_owned());
                None
            }
            CONNECTION_TUNE => {
                let _channels_max = rest.u16()?;
                let frame_bytes_max = rest.u32()?;
                if frame_bytes_max > 0 {
                    self.frame_bytes_max = self.frame_bytes_max.min(usize::try_from(frame_bytes_max).ok()?);
                }
                None
            }
            // These three methods carry a message. Each arm skips the arguments before the exchange and routing key.
            BASIC_DELIVER => {
                let _consumer_tag = rest.short_string()?;
                rest.skip(TAG_AND_FLAG_BYTES)?;
                self.rewrite_routing_key(channel, payload, rest)
            }
            BASIC_GET_OK => {
                rest.skip(TAG_AND_FLAG_BYTES)?;
                self.rewrite_routing_key(channel, payload, rest)
            }
            BASIC_RETURN => {
                let _reply_code = rest.u16()?;
                let _reply_text = rest.short_string()?;
                self.rewrite_routing_key(channel, payload, rest)
            }
            _ => None,
        }
    }

    /// Skips the exchange at the start of `rest`, and reads the routing key, for which a publisher can choose any
    /// bytes. If the key is not UTF-8, this returns the payload with an escaped key, and remembers the original.
    fn rewrite_routing_key(&mut self, channel: u16, payload: &[u8], mut rest: Reader<'_>) -> Option<Vec<u8>> {
        let _exchange = rest.short_string()?;
        let key_offset = payload.len() - rest.remaining().len();
        let key = rest.short_string()?;
        if std::str::from_utf8(key).is_ok() {
            return None;
        }

        self.unreadable_keys.insert(channel, key.to_vec());
        let escaped_key = escaped(key);

        let mut replaced = payload[..key_offset].to_vec();
        replaced.push(u8::try_from(escaped_key.len()).unwrap_or(0));
        replaced.extend_from_slice(escaped_key.as_bytes());
        replaced.extend_from_slice(rest.remaining());
        Some(replaced)
    }

    /// Returns a replacement for the payload of a header frame, or `None` if it needs none. After an unreadable routing
    /// key, readable properties are replaced too, so that the message arrives as unreadable, with the key in a header.
    fn rewrite_properties(&mut self, channel: u16, payload: &[u8]) -> Option<Vec<u8>> {
        let unreadable_key = self.unreadable_keys.remove(&channel);
        let (fixed_fields, properties) = payload.split_at_checked(PROPERTIES_OFFSET)?;
        let properties_bytes_max = self
            .frame_bytes_max
            .saturating_sub(FRAME_OVERHEAD_BYTES + PROPERTIES_OFFSET);

        let is_readable = unreadable_key.is_none() && validate_properties(properties).is_some();
        let replacement = if !is_readable {
            self.wrap_unreadable(properties, unreadable_key)
        } else if properties.len() > properties_bytes_max {
            without_largest_headers(properties, properties_bytes_max)?
        } else {
            return None;
        };

        Some([fixed_fields, &replacement].concat())
    }

    /// Returns properties whose headers contain the bytes of the original properties, and of an unreadable routing key.
    fn wrap_unreadable(&self, properties: &[u8], unreadable_key: Option<Vec<u8>>) -> Vec<u8> {
        // Space for the frame's own fields and the header's name.
        const RESERVED_BYTES: usize = 128;

        let mut table = Vec::new();
        if let Some(key) = unreadable_key {
            add_bytes(&mut table, UNREADABLE_KEY_HEADER, &key);
        }

        // The original bytes are truncated if necessary, so that the replacement fits into a frame.
        let available = self.frame_bytes_max.saturating_sub(table.len() + RESERVED_BYTES);
        let truncated = &properties[..properties.len().min(available)];
        add_bytes(&mut table, UNREADABLE_HEADER, truncated);

        let flags = FLAG_HEADERS | FLAG_DELIVERY_MODE;
        let mut wrapped = flags.to_be_bytes().to_vec();
        wrapped.extend_from_slice(&length(&table));
        wrapped.extend_from_slice(&table);
        wrapped.push(DELIVERY_MODE_PERSISTENT);

        wrapped
    }
}

/// Returns `None` if the library cannot read these properties. They consist of 16 flags, and then one value for each
/// flag that is set, starting with the highest bit.
fn validate_properties(properties: &[u8]) -> Option<()> {
    let mut rest = Reader(properties);
    let flags = rest.u16()?;
    if flags & FLAGS_UNDEFINED != 0 {
        return None;
    }

    for bit in (0..u16::BITS).rev() {
        let flag = 1 << bit;
        if flags & flag == 0 {
            continue;
        }

        match flag {
            FLAG_HEADERS => rest.skip_table(DEPTH_MAX)?,
            FLAG_DELIVERY_MODE | FLAG_PRIORITY => rest.skip(1)?,
            FLAG_TIMESTAMP => rest.skip(8)?,
            // All other properties, such as the content type and the message ID, are strings.
            _ => {
                rest.utf8_string()?;
            }
        }
    }

    rest.is_empty().then_some(())
}

/// Returns the size of the whole frame that starts with this prefix.
fn frame_size(prefix: &[u8]) -> usize {
    let payload_size = u32::from_be_bytes([prefix[3], prefix[4], prefix[5], prefix[6]]);

    usize::try_from(payload_size).map_or(usize::MAX, |size| size + FRAME_OVERHEAD_BYTES)
}

/// Returns the bytes as a string in which those that are not printable ASCII are escaped, as in `\xff`. It has at most
/// 255 bytes, the limit of a routing key.
fn escaped(bytes: &[u8]) -> String {
    let mut text = String::new();
    for byte in bytes {
        let piece = match byte {
            b' '..=b'~' => char::from(*byte).to_string(),
            other => format!("\\x{other:02x}"),
        };
        if text.len() + piece.len() > 255 {
            break;
        }
        text.push_str(&piece);
    }

    text
}

#[cfg(test)]
mod tests;
