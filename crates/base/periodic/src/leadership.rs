use tokio::sync::watch;

/// `Leadership` shows whether this process leads the sweep. Clones share the state.
#[derive(Debug, Clone, Default)]
pub struct Leadership(watch::Sender<bool>);

/// `Lead` makes this process the leader until it is dropped.
#[derive(Debug)]
#[must_use]
pub struct Lead(watch::Sender<bool>);

impl Leadership {
    /// Starts the loops of the leader. Only the holder of the sweep's lock may call this.
    pub fn take(&self) -> Lead {
        self.0.send_replace(true);
        Lead(self.0.clone())
    }

    /// Returns true while a [`Lead`] exists.
    #[must_use]
    pub fn is_leader(&self) -> bool {
        *self.0.borrow()
    }

    pub(crate) async fn wait_for_lead(&self) {
        // The channel cannot close, because `self` is a sender.
        let _ = self.0.subscribe().wait_for(|is_leader| *is_leader).await;
    }
}

impl Drop for Lead {
    fn drop(&mut self) {
        self.0.send_replace(false);
    }
}
