//! The protocol between the drivers of two nodes. The source sends its version and then messages, and the destination
//! answers each message in order. A frame consists of two lengths, a JSON header and a binary payload.
//!
//! Every read and write has a deadline, and a refusal reaches the source as text.

use std::io;
use std::time::Duration;

use holm_model::VmId;
use holm_model::vm::{GuestProfile, Hardware};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tokio::io::{AsyncReadExt, AsyncWriteExt};

use crate::hardware::Headroom;
use crate::hypervisor::{Error, StartSpec};
use crate::link::Link;

const VERSION: u32 = 1;
/// The deadline of one step, on the link and in a VMM.
pub const STEP_PATIENCE: Duration = Duration::from_secs(60);
/// How long the destination waits while the source's caller works on the disks.
pub const DISK_PATIENCE: Duration = Duration::from_secs(60 * 60);
/// How long a refusal may take to reach the source.
const REFUSAL_PATIENCE: Duration = Duration::from_secs(2);
/// The messages that may be unanswered, so that the round-trip time does not limit the rate.
const WINDOW: usize = 64;
const MAX_HEADER_BYTES: usize = 64 << 10;
/// Far above the state of the largest guest.
pub const MAX_PAYLOAD_BYTES: usize = 256 << 20;

/// A message of the source.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Message {
    Offer(Offer),
    /// Carries the source VMM's first request, which contains the version of its protocol.
    Start,
    Config,
    /// Carries a table of `ranges` entries, followed by their content.
    Memory {
        ranges: usize,
    },
    /// Shows that the source is alive.
    Wait,
    /// The memory is complete, and the source now completes the disks.
    Paused,
    State,
    /// Carries the state of the display, packed with zstd.
    Display,
    /// The source VMM is stopped.
    Complete {
        paused_for_us: Option<u64>,
    },
}

/// The facts about a run that only its own node knows.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Offer {
    pub vm: VmId,
    pub run: u64,
    pub is_simulated: bool,
    /// `None` for a simulated guest of an earlier release.
    pub hardware: Option<(Hardware, Headroom)>,
    pub profile: GuestProfile,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub controller: Option<OfferedController>,
}

/// The USB controller that the source has unplugged, and that the destination plugs in again.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OfferedController {
    /// The size of the display's ROM, if the guest has a screen.
    pub rom_bytes: Option<u64>,
}

impl Offer {
    pub fn has_screen(&self) -> bool {
        self.controller.is_some_and(|controller| controller.rom_bytes.is_some())
    }

    /// Checks that this is the guest that the destination expects.
    pub fn check(&self, spec: &StartSpec, is_simulated: bool) -> Result<(), Error> {
        if self.is_simulated != is_simulated {
            return Err(failure("only one of the two nodes uses the simulated hypervisor"));
        }
        if (self.vm, self.run) != (spec.vm, spec.run) {
            return Err(failure(format!(
                "the source sends run {} of VM {}, but run {} of VM {} was expected. Try again",
                self.run, self.vm, spec.run, spec.vm
            )));
        }
        Ok(())
    }
}

#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
enum Answer {
    Done,
    Refused { reason: String },
}

/// An [`Error::Migration`].
pub fn failure(reason: impl Into<String>) -> Error {
    Error::Migration(reason.into())
}

/// The error for a message that the protocol does not allow at this point.
pub fn unexpected(message: &Message) -> Error {
    failure(format!("the source sent the unexpected message {message:?}"))
}

/// Runs `work` with a deadline.
pub async fn within<T>(limit: Duration, work: impl Future<Output = io::Result<T>>) -> io::Result<T> {
    let late = || io::Error::new(io::ErrorKind::TimedOut, format!("no progress for {} s", limit.as_secs()));
    tokio::time::timeout(limit, work).await.unwrap_or_else(|_| Err(late()))
}

/// The source's end of the link.
pub struct ToDestination {
    link: Link,
    unanswered: usize,
}

impl ToDestination {
    /// Returns when the destination has accepted the offer.
    pub async fn open(mut link: Link, offer: Offer) -> Result<Self, Error> {
        within(STEP_PATIENCE, link.write_u32(VERSION)).await.map_err(broken("destination"))?;
        let mut channel = Self { link, unanswered: 0 };
        channel.call(&Message::Offer(offer), &[]).await?;
        Ok(channel)
    }

    /// Sends a message, and waits for the answers to it and to all earlier ones.
    pub async fn call(&mut self, message: &Message, payload: &[u8]) -> Result<(), Error> {
        self.post(message, payload).await?;
        self.await_answers(0).await
    }

    /// Sends a message. A later call reports its refusal.
    pub async fn post(&mut self, message: &Message, payload: &[u8]) -> Result<(), Error> {
        self.unanswered += 1;
        if let Err(error) = write_frame(&mut self.link, message, payload).await {
            // The destination may have closed the link after a refusal.
            if let Ok(answered) = tokio::time::timeout(REFUSAL_PATIENCE, self.await_answers(0)).await {
                answered?;
            }
            return Err(broken("destination")(error));
        }
        self.await_answers(WINDOW).await
    }

    /// Waits until at most `allowed` messages have no answer.
    pub async fn await_answers(&mut self, allowed: usize) -> Result<(), Error> {
        while self.unanswered > allowed {
            match read_frame(&mut self.link, STEP_PATIENCE).await.map_err(broken("destination"))? {
                (Answer::Done, _) => self.unanswered -= 1,
                (Answer::Refused { reason }, _) => {
                    return Err(failure(format!("the destination cannot receive the guest: {reason}")));
                }
            }
        }
        Ok(())
    }
}

/// The destination's end of the link.
pub struct FromSource(Link);

impl FromSource {
    pub fn new(link: Link) -> Self {
        Self(link)
    }

    /// Reads the version and the first message.
    pub async fn offer(&mut self) -> Result<Offer, Error> {
        let version = within(STEP_PATIENCE, self.0.read_u32()).await.map_err(broken("source"))?;
        if version != VERSION {
            return Err(failure(format!(
                "the source uses version {version} of the migration protocol, and the destination uses version \
                 {VERSION}. Install the same release of Holm on both nodes"
            )));
        }
        match self.next(STEP_PATIENCE).await? {
            (Message::Offer(offer), _) => Ok(offer),
            (other, _) => Err(unexpected(&other)),
        }
    }

    pub async fn next(&mut self, patience: Duration) -> Result<(Message, Vec<u8>), Error> {
        read_frame(&mut self.0, patience).await.map_err(broken("source"))
    }

    /// Confirms the oldest unanswered message.
    pub async fn confirm(&mut self) -> Result<(), Error> {
        write_frame(&mut self.0, &Answer::Done, &[]).await.map_err(broken("source"))
    }

    /// Sends the error to the source, if the link still works.
    pub async fn refuse(mut self, error: &Error) {
        let reason = match error {
            Error::Io { source, .. } => format!("{error}: {source}"),
            Error::Refused(reason) | Error::NotYet(reason) => reason.clone(),
            _ => error.to_string(),
        };
        let delivered = async {
            write_frame(&mut self.0, &Answer::Refused { reason }, &[]).await?;
            // Closing a TCP connection with unread data resets it, which can discard the refusal.
            tokio::io::copy(&mut self.0, &mut tokio::io::sink()).await
        };
        let _ = within(REFUSAL_PATIENCE, delivered).await;
    }
}

fn broken(peer: &'static str) -> impl Fn(io::Error) -> Error {
    move |error| match error.kind() {
        io::ErrorKind::UnexpectedEof => failure(format!("the {peer} closed the connection")),
        _ => failure(format!("the connection to the {peer} failed: {error}")),
    }
}

async fn write_frame(link: &mut Link, header: &(impl Serialize + Sync), payload: &[u8]) -> io::Result<()> {
    let header = serde_json::to_vec(header)?;
    let length = |part: &[u8]| u32::try_from(part.len()).map(u32::to_be_bytes).map_err(io::Error::other);
    let frame = [&length(&header)?[..], &length(payload)?, &header, payload].concat();
    within(STEP_PATIENCE, link.write_all(&frame)).await?;
    within(STEP_PATIENCE, link.flush()).await
}

async fn read_frame<T: DeserializeOwned>(link: &mut Link, patience: Duration) -> io::Result<(T, Vec<u8>)> {
    let lengths = within(patience, link.read_u64()).await?;
    let (header_bytes, payload_bytes) = ((lengths >> 32) as usize, lengths as u32 as usize);
    if header_bytes > MAX_HEADER_BYTES || payload_bytes > MAX_PAYLOAD_BYTES {
        return Err(io::Error::new(io::ErrorKind::InvalidData, "a message is too large"));
    }
    let (mut header, mut payload) = (vec![0; header_bytes], vec![0; payload_bytes]);
    within(STEP_PATIENCE, link.read_exact(&mut header)).await?;
    within(STEP_PATIENCE, link.read_exact(&mut payload)).await?;
    Ok((serde_json::from_slice(&header)?, payload))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn messages_of_the_first_version_stay_readable() {
        let cases = [
            (r#""start""#, Message::Start),
            (r#""config""#, Message::Config),
            (r#"{"memory":{"ranges":3}}"#, Message::Memory { ranges: 3 }),
            (r#""wait""#, Message::Wait),
            (r#""paused""#, Message::Paused),
            (r#""state""#, Message::State),
            (r#"{"complete":{"paused_for_us":7}}"#, Message::Complete { paused_for_us: Some(7) }),
        ];
        for (text, message) in cases {
            assert_eq!(serde_json::from_str::<Message>(text).expect(text), message);
        }
    }

    #[tokio::test]
    async fn other_version_and_oversized_frame_are_refused() {
        for (bytes, reason) in [
            (&[0, 0, 0, 2][..], "version 2 of the migration protocol"),
            (&[0, 0, 0, 1, 0, 0, 0, 2, 255, 0, 0, 0], "a message is too large"),
        ] {
            let (mut source, destination) = tokio::io::duplex(64);
            source.write_all(bytes).await.expect("written");
            let error = FromSource::new(Box::new(destination)).offer().await.expect_err("refused");
            assert!(error.to_string().contains(reason), "{error}");
        }
    }
}
