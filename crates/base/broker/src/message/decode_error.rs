//! Size limits of received messages, and the reasons why a body cannot be read, each with its reason for parking.

use order::{BadTimeoutId, ParkReason, UnknownKind};
use support::plural::counted;

/// Maximum number of orders, or timers, that one message may name.
pub const ORDERS_MAX: usize = 256;

/// Maximum size of a message's body after decompression: 128 KiB.
pub const BODY_BYTES_MAX: usize = 128 * 1024;

/// The reason why a message, or an entry of it, cannot be read.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum DecodeError {
    /// The body has more than [`BODY_BYTES_MAX`] bytes.
    #[error("the body has {0} bytes, at most {BODY_BYTES_MAX} are allowed")]
    TooLarge(usize),
    /// The body is not UTF-8.
    #[error("the body is not UTF-8: byte {0} is invalid")]
    NotUtf8(usize),
    /// The body starts like JSON, but has none of the supported forms.
    #[error("the body is not JSON of a supported form: line {line}, column {column}")]
    NotJson {
        /// Line at which the parser stopped, from 1.
        line: usize,
        /// Column at which the parser stopped, from 1.
        column: usize,
    },
    /// The version is not 1.
    #[error("the version is {0}, only 1 is supported")]
    UnknownVersion(String),
    /// The object has neither a version nor a field that names its order.
    #[error(
        "this object is not of the form {{\"v\":1,\"orders\":[…]}}; if one of its fields holds the order's ID, \
         name that field in OVERDUE_ORDER_ID_FIELD of the workers"
    )]
    OtherForm,
    /// The body is not compressed in the way that the message names. The second text is the decoder's reason.
    #[error("the body is marked as compressed with {0}, but cannot be decompressed: {1}")]
    NotCompressed(String, String),
    /// The body is compressed in a way that is not supported.
    #[error("the body is compressed with {0}, which is not supported: use gzip, in Celery task_compression = 'gzip'")]
    OtherCompression(String),
    /// Java has serialised an object of this class, which is not a string, an integer or a UUID.
    #[error(
        "the body is {0}, serialised by Java. Publish the ID itself, as text: in Spring, \
         convertAndSend(exchange, key, order.getId().toString())"
    )]
    JavaSerialized(String),
    /// `orders` is missing, empty or not a list.
    #[error("the message names no orders")]
    NoOrders,
    /// The message names more than [`ORDERS_MAX`] orders.
    #[error("the message names {}, at most {ORDERS_MAX} are allowed", counted(.0, "order"))]
    TooManyOrders(usize),
    /// The entry is neither an object with an `id` nor an ID.
    #[error("the entry is not of the form {{\"id\":\"…\",\"due\":\"…\"}}, and not an ID as a text or a whole number")]
    MalformedEntry,
    /// The ID is invalid.
    #[error(transparent)]
    IllegalId(#[from] BadTimeoutId),
    /// The command is invalid, for this reason.
    #[error("this is not a valid command: {0}")]
    IllegalCommand(String),
    /// The routing key names no kind of timeout that this version supports.
    #[error(transparent)]
    UnknownKind(#[from] UnknownKind),
}

impl DecodeError {
    /// Returns the reason with which the message, or the entry, is parked.
    #[must_use]
    pub fn reason(&self) -> ParkReason {
        match self {
            Self::TooLarge(_) => ParkReason::TooLarge,
            Self::NotUtf8(_) => ParkReason::NotUtf8,
            Self::NotJson { .. } => ParkReason::NotJson,
            Self::UnknownVersion(_) | Self::OtherForm => ParkReason::UnknownVersion,
            Self::NotCompressed(..) | Self::OtherCompression(_) => ParkReason::NotCompressed,
            Self::JavaSerialized(_) => ParkReason::JavaSerialized,
            Self::NoOrders => ParkReason::NoOrders,
            Self::TooManyOrders(_) => ParkReason::TooManyOrders,
            Self::MalformedEntry => ParkReason::MalformedEntry,
            Self::IllegalId(BadTimeoutId::Order(_)) => ParkReason::IllegalOrderId,
            Self::IllegalId(BadTimeoutId::Timer(_)) => ParkReason::IllegalTimerId,
            Self::IllegalCommand(_) => ParkReason::IllegalCommand,
            Self::UnknownKind(_) => ParkReason::UnknownKind,
        }
    }
}
