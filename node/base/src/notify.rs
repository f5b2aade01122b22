//! Sends one message about alerts to one target. The callers decide when to send it, and when to try again.

mod attempt;
mod email;
pub mod failure;
pub mod notice;
mod webhook;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use holm_api::AlertNotice;
use holm_model::alert::Channel;
use parking_lot::Mutex;
use tokio::sync::oneshot;

pub use self::attempt::Sent;
pub use self::email::server;
pub use self::webhook::origin;

/// A message, and the recipients that earlier attempts have reached.
#[derive(Clone)]
pub struct Outgoing {
    pub notice: Arc<AlertNotice>,
    reached: Arc<Mutex<BTreeSet<String>>>,
}

impl Outgoing {
    pub fn new(notice: AlertNotice) -> Self {
        Self { notice: Arc::new(notice), reached: Arc::default() }
    }

    /// Whether some recipients have the message, although no attempt has succeeded.
    pub fn has_reached_some(&self) -> bool {
        !self.reached.lock().is_empty()
    }

    /// Makes one attempt. It runs on its own thread, so that a slow server cannot delay the daemon's shutdown.
    pub async fn send(&self, channel: &Channel, limit: Duration) -> Sent {
        let (outgoing, channel) = (self.clone(), channel.clone());
        let (sender, receiver) = oneshot::channel();
        let attempt = move || {
            let _ = sender.send(match &channel {
                Channel::Webhook(webhook) => webhook::send(webhook, &outgoing.notice, limit),
                Channel::Email(email) => email::send(email, &outgoing.notice, &outgoing.reached),
            });
        };
        if let Err(error) = std::thread::Builder::new().name("alert sender".to_owned()).spawn(attempt) {
            return Sent::Failed(format!("cannot start a thread: {error}"));
        }
        match tokio::time::timeout(limit, receiver).await {
            Ok(Ok(sent)) => sent,
            _ => Sent::Failed(format!(
                "the server did not accept the message within {} seconds",
                limit.as_secs()
            )),
        }
    }
}
