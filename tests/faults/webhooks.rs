//! A webhook endpoint that subscribes to all events and fails some deliveries.

use std::collections::HashSet;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tests::{Receiver, Reply, World};

/// The endpoint and its configuration file.
pub(crate) struct Listener {
    /// IDs of the events that it has accepted.
    accepted: Arc<Mutex<HashSet<String>>>,
    file: PathBuf,
    _receiver: Receiver,
}

/// How long deliveries may take after the last fault, including the retries of rejected events.
const DELIVERED_WITHIN: Duration = Duration::from_secs(120);

impl Listener {
    /// Starts the endpoint and declares its queue.
    pub(crate) async fn open(world: &World) -> Self {
        let receiver = Receiver::start().await;
        let accepted = Arc::<Mutex<HashSet<String>>>::default();

        let shared = Arc::clone(&accepted);
        let rejected = Mutex::new(HashSet::new());
        receiver.respond_with(move |received| {
            let id = received.event()["id"].to_string();
            let mut accepted = shared.lock();
            let mut rejected = rejected.lock();

            // Reject one event in twenty, but only once, because a third attempt would come minutes later.
            if !accepted.contains(&id) && rejected.len() <= accepted.len() / 20 && rejected.insert(id.clone()) {
                return if rejected.len().is_multiple_of(3) {
                    Reply::Disconnect
                } else {
                    Reply::status(503)
                };
            }

            accepted.insert(id);
            Reply::status(204)
        });

        let text = format!(
            "[[endpoint]]\nname = \"listener\"\nurl = \"{}\"\ntypes = [\"#\"]\nallow_private = true\n\
             keys = [\"whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw\"]\n",
            receiver.url()
        );
        let file = std::env::temp_dir().join(format!("overdue-{}-endpoints.toml", world.vhost));
        std::fs::write(&file, text).expect("the file is written");
        let listener = Self {
            accepted,
            file,
            _receiver: receiver,
        };

        let output = world
            .run_cli(&["topology", "declare", "--webhooks", listener.file()])
            .await;
        assert!(output.status.success(), "{output:?}");
        listener
    }

    /// The file of endpoints.
    pub(crate) fn file(&self) -> &str {
        self.file.to_str().expect("a path")
    }

    /// Returns the number of distinct accepted events, once it reaches `expected` or the time is up.
    pub(crate) async fn wait_for_events(&self, expected: u64) -> u64 {
        let count = || self.accepted.lock().len() as u64;
        let deadline = tokio::time::Instant::now() + DELIVERED_WITHIN;

        while count() < expected && tokio::time::Instant::now() < deadline {
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
        count()
    }
}

impl Drop for Listener {
    fn drop(&mut self) {
        let _ = std::fs::remove_file(&self.file);
    }
}
