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
//! The layout of frames and properties is that of AMQP 0-9-1
//! (<https://www.rabbitmq.com/resources/specs/amqp0-9-1.pdf>, sections 2.3.5, 4.2.3 to 4.2.6).

mod headers;
mod reader;

use std::collections::HashMap;

use self::headers::without_largest_headers;
use self::reader::{DEPTH_MAX, FLAG_HEADERS, Reader, add_bytes, length};

/// Header with the original bytes of unreadable properties: property flags and property list.
pub(crate) const UNREADABLE_HEADER: &str = "x-overdue-unreadable";

/// Header with the original bytes of a routing key that is not UTF-8.
pub(crate) const UNREADABLE_KEY_HEADER: &str = "x-overdue-unreadable-key";

/// Filters the bytes that the broker sends. It accepts them in pieces of any size.
pub(crate) struct FrameGuard {
    /// Bytes of a frame that has not arrived completely.
    partial: Vec<u8>,
    /// Number of bytes that remain of a frame that the guard passes on without inspecting it, such as a message's body.
    bytes_to_pass: usize,
    /// Routing keys that were not UTF-8, by channel. Each is kept until the message's properties arrive in the
    /// channel's next frame, and is then added to them as a header.
    unreadable_keys: HashMap<u16, Vec<u8>>,
    frame_bytes_max: usize,
}

/// Size of a frame's type, channel and length, which precede its payload.
const FRAME_HEADER: usize = 7;
const FRAME_END: u8 = 0xce;
/// Types of the frames that the guard reads: a method, and the properties of a message.
const METHOD: u8 = 1;
const HEADER: u8 = 2;

/// Class and method IDs of the methods that the guard reads.
const CONNECTION_TUNE: (u16, u16) = (10, 30);
const BASIC_RETURN: (u16, u16) = (60, 50);
const BASIC_DELIVER: (u16, u16) = (60, 60);
const BASIC_GET_OK: (u16, u16) = (60, 71);

/// Size of a delivery tag and the flag `redelivered`.
const TAG_AND_FLAG_BYTES: usize = 8 + 1;

/// Maximum size of a frame that the guard reads. Larger ones go to the library unread. RabbitMQ accepts messages of 16
/// MiB, and one that was published through AMQP 1.0 may consist of properties alone.
const READ_BYTES_MAX: usize = 20 * 1024 * 1024;

/// Maximum frame size if the client requests none. The broker may lower it in `connection.tune`.
const FRAME_BYTES_MAX: usize = 128 * 1024;

/// Flag of the property `delivery-mode`.
const FLAG_DELIVERY_MODE: u16 = 1 << 12;
const DELIVERY_MODE_PERSISTENT: u8 = 2;

impl FrameGuard {
    /// Creates a guard for one connection. `frame_bytes_max` is the frame size that the client requests, or 0 to accept
    /// the broker's.
    pub(crate) fn new(frame_bytes_max: u32) -> Self {
        let requested = usize::try_from(frame_bytes_max).unwrap_or(0);
        let frame_bytes_max = if requested == 0 { FRAME_BYTES_MAX } else { requested };

        Self {
            partial: Vec::new(),
            bytes_to_pass: 0,
            unreadable_keys: HashMap::new(),
            frame_bytes_max,
        }
    }

    /// Reads bytes from the broker and appends to `out` those for the library.
    pub(crate) fn filter(&mut self, mut bytes: &[u8], out: &mut Vec<u8>) {
        while !bytes.is_empty() {
            if self.bytes_to_pass > 0 {
                let (head, tail) = bytes.split_at(self.bytes_to_pass.min(bytes.len()));
                out.extend_from_slice(head);
                self.bytes_to_pass -= head.len();
                bytes = tail;
                continue;
            }

            // The frame's header contains the size of the frame.
            let wanted = match self.partial.get(..FRAME_HEADER) {
                None => FRAME_HEADER,
                Some(header) => frame_bytes(header),
            };
            let (head, tail) = bytes.split_at((wanted - self.partial.len()).min(bytes.len()));
            self.partial.extend_from_slice(head);
            bytes = tail;
            if self.partial.len() < wanted {
                return;
            }

            if wanted == FRAME_HEADER {
                self.start_frame(out);
            } else {
                let frame = std::mem::take(&mut self.partial);
                self.filter_frame(&frame, out);
            }
        }
    }

    /// Decides whether the frame is read. Bodies of messages and heartbeats are passed on unread.
    fn start_frame(&mut self, out: &mut Vec<u8>) {
        let is_read = matches!(self.partial[0], METHOD | HEADER);
        let bytes = frame_bytes(&self.partial);
        if !is_read || bytes > READ_BYTES_MAX {
            self.bytes_to_pass = bytes - FRAME_HEADER;
            out.append(&mut self.partial);
        }
    }

    /// Appends a complete method or header frame to `out`, with another payload if the library could not read it.
    fn filter_frame(&mut self, frame: &[u8], out: &mut Vec<u8>) {
        let channel = u16::from_be_bytes([frame[1], frame[2]]);
        let payload = &frame[FRAME_HEADER..frame.len() - 1];

        let replaced = match frame[0] {
            METHOD => self.rewrite_method(channel, payload),
            _ => self.rewrite_properties(channel, payload),
        };

        match replaced {
            None => out.extend_from_slice(frame),
            Some(payload) => {
                out.push(frame[0]);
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
            CONNECTION_TUNE => {
                let _channels_max = rest.u16()?;
                let frame_bytes_max = rest.u32()?;
                if frame_bytes_max > 0 {
                    self.frame_bytes_max = self.frame_bytes_max.min(usize::try_from(frame_bytes_max).ok()?);
                }
                None
            }
            BASIC_DELIVER => {
                let _consumer_tag = rest.short()?;
                rest.skip(TAG_AND_FLAG_BYTES)?;
                self.readable_key(channel, payload, rest)
            }
            BASIC_GET_OK => {
                rest.skip(TAG_AND_FLAG_BYTES)?;
                self.readable_key(channel, payload, rest)
            }
            BASIC_RETURN => {
                let _reply_code = rest.u16()?;
                let _reply_text = rest.short()?;
                self.readable_key(channel, payload, rest)
            }
            _ => None,
        }
    }

    /// Skips the exchange at the start of `rest`, and reads the routing key, for which a publisher can choose any
    /// bytes. If the key is not UTF-8, this returns the payload with an escaped key, and remembers the original.
    fn readable_key(&mut self, channel: u16, payload: &[u8], mut rest: Reader<'_>) -> Option<Vec<u8>> {
        rest.short()?;
        let key_offset = payload.len() - rest.0.len();
        let key = rest.short()?;
        if std::str::from_utf8(key).is_ok() {
            return None;
        }

        self.unreadable_keys.insert(channel, key.to_vec());
        let escaped_key = escaped(key);

        let mut replaced = payload[..key_offset].to_vec();
        replaced.push(u8::try_from(escaped_key.len()).unwrap_or(0));
        replaced.extend_from_slice(escaped_key.as_bytes());
        replaced.extend_from_slice(rest.0);
        Some(replaced)
    }

    /// Returns a replacement for the payload of a header frame, or `None` if it needs none. After an unreadable routing
    /// key, readable properties are replaced too, so that the message arrives as unreadable, with the key in a header.
    fn rewrite_properties(&mut self, channel: u16, payload: &[u8]) -> Option<Vec<u8>> {
        // The properties follow the class ID (2 bytes), the unused weight (2) and the size of the body (8).
        const CLASS_WEIGHT_SIZE: usize = 12;

        let key = self.unreadable_keys.remove(&channel);
        let (start, properties) = payload.split_at_checked(CLASS_WEIGHT_SIZE)?;
        let room = self
            .frame_bytes_max
            .saturating_sub(FRAME_HEADER + CLASS_WEIGHT_SIZE + 1);

        if key.is_none() && validate_properties(properties).is_some() {
            if properties.len() <= room {
                return None;
            }
            return Some([start, &without_largest_headers(properties, room)?].concat());
        }

        let mut table = Vec::new();
        if let Some(key) = key {
            add_bytes(&mut table, UNREADABLE_KEY_HEADER, &key);
        }

        // The original bytes are cut off if necessary, so that the replacement fits into a frame. 128 bytes are
        // reserved for the frame's own fields and the header's name.
        let room = self.frame_bytes_max.saturating_sub(table.len() + 128);
        add_bytes(&mut table, UNREADABLE_HEADER, &properties[..properties.len().min(room)]);

        let mut replaced = start.to_vec();
        replaced.extend_from_slice(&(FLAG_HEADERS | FLAG_DELIVERY_MODE).to_be_bytes());
        replaced.extend_from_slice(&length(&table));
        replaced.extend_from_slice(&table);
        replaced.push(DELIVERY_MODE_PERSISTENT);
        Some(replaced)
    }
}

/// Returns `None` if the library cannot read these properties: flags and list.
fn validate_properties(properties: &[u8]) -> Option<()> {
    let mut rest = Reader(properties);
    let flags = rest.u16()?;
    let has = |bit: u32| flags & (1 << bit) != 0;

    // Properties have the order of the specification, from the highest bit: content type, content encoding,
    // headers, delivery mode, priority, correlation ID, reply-to, expiration, message ID, timestamp, type, user ID,
    // app ID, cluster ID. Bit 13 is the table of headers, 12 and 11 are single bytes, 6 is the timestamp, and all
    // others are strings.
    for bit in (2..16).rev().filter(|bit| has(*bit)) {
        match bit {
            13 => rest.table(DEPTH_MAX)?,
            11 | 12 => rest.skip(1)?,
            6 => rest.skip(8)?,
            _ => {
                rest.text()?;
            }
        }
    }

    // The last two flags announce another word of flags, which the specification does not define.
    (flags & 0b11 == 0 && rest.0.is_empty()).then_some(())
}

/// Returns the size of the frame that starts with this header.
fn frame_bytes(header: &[u8]) -> usize {
    let payload = u32::from_be_bytes([header[3], header[4], header[5], header[6]]);
    FRAME_HEADER + usize::try_from(payload).unwrap_or(usize::MAX - FRAME_HEADER - 1) + 1
}

/// Returns the bytes as a string in which those that are not printable ASCII are escaped, as in `\xff`. It has at most
/// 255 bytes, the limit of a routing key.
fn escaped(bytes: &[u8]) -> String {
    let mut text = String::new();
    for byte in bytes {
        let piece = match byte {
            0x20..0x7f => char::from(*byte).to_string(),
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
