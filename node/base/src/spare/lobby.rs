//! The machines without a credential that call this node of a top. Nothing here enters the log.
//!
//! A waiting machine holds no connection. It calls again and again, and gets an empty response unless an administrator has entered
//! its code. That does not depend on the bounded list, so other callers can hide a machine, but cannot prevent its adoption.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Duration;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use holm_api::spare::Spare;
use holm_model::secret::Digest;
use holm_model::{ClusterId, State};
use hyper::upgrade::OnUpgrade;
use parking_lot::Mutex;
use tokio::sync::oneshot;
use tokio::time::{Instant, timeout};

use super::discovery::{Announcement, PACKET_BYTES};

pub const PATH: &str = "/v1/from-cells/spare";
/// The name of the protocol, and of the header with the [`greeting`].
pub const PROTOCOL: &str = "holm-spare";
/// The longest pause between two calls of a machine.
pub const PERIOD_MAX: Duration = Duration::from_secs(30);
const SILENCE_LIMIT: Duration = Duration::from_secs(90);
const LISTED_MAX: usize = 2_000;
/// A line that was refused calls again within five minutes.
const RETURNED_FOR: Duration = Duration::from_secs(660);
/// The most addresses that are shown for the replaced machines of one cell.
const RETURNED_MAX: usize = 4;

type Arrival = (Spare, OnUpgrade);

pub fn greeting(ticket: Digest, announcement: Announcement) -> String {
    format!("{ticket} {}", BASE64_STANDARD.encode(announcement.packet()))
}

pub fn read_greeting(text: &str, from: IpAddr) -> Option<(Digest, Spare)> {
    let (ticket, packet) = text.split_once(' ')?;
    let packet = BASE64_STANDARD.decode(packet).ok().filter(|it| it.len() <= PACKET_BYTES)?;
    let announcement: Announcement = serde_json::from_slice(&packet).ok()?;
    Some((ticket.parse().ok()?, announcement.printable().shown(from.to_string())))
}

#[derive(Default)]
pub struct Lobby(Mutex<Callers>);

#[derive(Default)]
struct Callers {
    listed: BTreeMap<Digest, (Instant, Spare)>,
    /// When the last machine that lost its place had called.
    displaced: Option<Instant>,
    awaited: BTreeMap<Digest, oneshot::Sender<Arrival>>,
    returned: BTreeMap<ClusterId, BTreeMap<IpAddr, Instant>>,
}

fn is_recent(at: &Instant) -> bool {
    at.elapsed() < SILENCE_LIMIT
}

impl Lobby {
    /// Returns whether an adoption has taken the connection.
    pub fn enter(&self, ticket: Digest, spare: Spare, connection: OnUpgrade) -> bool {
        let mut callers = self.0.lock();
        callers.listed.insert(ticket, (Instant::now(), spare.clone()));
        if callers.listed.len() > LISTED_MAX
            && let Some((at, oldest)) = callers.listed.iter().map(|(ticket, (at, _))| (*at, *ticket)).min()
        {
            callers.listed.remove(&oldest);
            callers.displaced = Some(at);
        }
        callers.awaited.remove(&ticket).is_some_and(|adoption| adoption.send((spare, connection)).is_ok())
    }

    /// An adopted machine stops calling.
    pub fn forget(&self, id: &str) {
        self.0.lock().listed.retain(|_, (_, it)| it.id != id);
    }

    pub fn list(&self) -> Vec<Spare> {
        self.0.lock().listed.values().filter(|(at, _)| is_recent(at)).map(|(_, it)| it.clone()).collect()
    }

    /// Waits for the next call of a machine. Returns None at once if the list is complete and lacks it.
    pub async fn next_call(&self, ticket: Digest) -> Option<Arrival> {
        let (sender, arrival) = oneshot::channel();
        {
            let mut callers = self.0.lock();
            callers.listed.get(&ticket).map(|(at, _)| *at).or(callers.displaced).filter(is_recent)?;
            callers.awaited.retain(|_, adoption| !adoption.is_closed());
            callers.awaited.insert(ticket, sender);
        }
        timeout(SILENCE_LIMIT, arrival).await.ok()?.ok()
    }

    /// The caller has proved a secret or a key that the replacement of `cell` has revoked.
    pub fn note_returned(&self, cell: ClusterId, from: IpAddr) {
        let mut callers = self.0.lock();
        let addresses = callers.returned.entry(cell).or_default();
        addresses.retain(|_, at| at.elapsed() < RETURNED_FOR);
        // Each new address repeats the alert.
        if addresses.len() < RETURNED_MAX || addresses.contains_key(&from) {
            addresses.insert(from, Instant::now());
        }
    }

    /// Leaves out the cells whose machines a token has readmitted.
    pub fn returned(&self, state: &State) -> BTreeMap<ClusterId, String> {
        let callers = self.0.lock();
        let is_locked_out =
            |id: &ClusterId| state.cells.cells.get(id).is_some_and(|it| !it.revoked.is_empty());
        let recent = callers.returned.iter().filter(|(id, _)| is_locked_out(id)).map(|(cell, addresses)| {
            let recent = addresses.iter().filter(|(_, at)| at.elapsed() < RETURNED_FOR);
            (*cell, Vec::from_iter(recent.map(|(address, _)| address.to_string())).join(" and "))
        });
        recent.filter(|(_, addresses)| !addresses.is_empty()).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn machine_that_a_crowd_hides_is_still_adopted() {
        let (lobby, ticket) = (Lobby::default(), |n: usize| Digest::of(&n.to_be_bytes()));
        let call = |n| {
            lobby.enter(
                ticket(n),
                Announcement::default().shown(format!("{n}")),
                hyper::upgrade::on(hyper::Request::new(())),
            )
        };
        assert!(lobby.next_call(ticket(0)).await.is_none());
        assert!(!(0..2_500).any(call));
        assert_eq!(lobby.list().len(), 2_000);
        assert!(lobby.list().iter().all(|it| it.address != "0"));
        let (arrival, taken) = tokio::join!(lobby.next_call(ticket(0)), async { [1, 0].map(call) });
        assert_eq!((arrival.unwrap().0.address.as_str(), taken), ("0", [false, true]));
    }
}
