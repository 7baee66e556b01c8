//! Files behind download URLs. They are stored when the URL is issued, so that later payments do not change them.

use std::collections::HashMap;
use std::time::{Duration, Instant};

use parking_lot::Mutex;

use crate::message::Reply;

/// Time for which a URL is valid, which is the longest that a gateway documents.
const VALID_FOR: Duration = Duration::from_mins(5);

/// Files by the token of their URL, with the time at which it was issued.
#[derive(Default)]
pub(crate) struct Downloads(Mutex<HashMap<String, (Instant, Vec<u8>)>>);

impl Downloads {
    /// Stores a file, and returns its token.
    pub(crate) fn offer(&self, file: Vec<u8>) -> String {
        let token = uuid::Uuid::now_v7().simple().to_string();

        let mut files = self.0.lock();
        files.retain(|_, (issued, _)| issued.elapsed() < VALID_FOR);
        files.insert(token.clone(), (Instant::now(), file));

        token
    }

    /// Returns the response to a download, which no gateway signs.
    pub(crate) fn reply(&self, token: &str) -> Reply {
        match self.0.lock().get(token) {
            Some((issued, file)) if issued.elapsed() < VALID_FOR => Reply::file(file.clone()),
            _ => Reply::new(400, b"The URL is invalid or has expired.".to_vec()),
        }
    }
}
