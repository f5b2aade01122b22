//! Sends the router advertisements from which the guests of a `nat` network configure IPv6. Every node advertises the
//! same router to its own guests, so a moved guest sees no change.

mod frames;
mod prefixes;

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::sync::Arc;
use std::time::{Duration, Instant};

use nix::libc;
use tokio::sync::watch;

use self::frames::{Receiver, advertisements, solicitor};
pub use self::prefixes::Prefixes;
use crate::desired::Mac;
use crate::packet_socket::{FRAME_BYTES, PacketSocket, load, unless};

const PERIOD: Duration = Duration::from_secs(200);
/// A change is advertised several times in quick succession, because a frame can be lost.
const REPEATS: u32 = 2;
const REPEAT_AFTER: Duration = Duration::from_secs(3);
/// Shortest time between two responses to one guest.
const RESPONSE_INTERVAL: Duration = Duration::from_millis(500);

/// The content of the advertisements on one bridge.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Router {
    pub mac: Mac,
    pub mtu: u16,
    pub prefixes: Prefixes,
    /// The MACs of the guests on this node.
    pub guests: BTreeSet<Mac>,
}

/// Advertises on the bridge with this number until `router` has no sender.
///
/// # Errors
/// When the bridge was removed.
pub async fn serve(bridge: u32, mut router: watch::Receiver<Arc<Router>>) -> io::Result<()> {
    let socket = PacketSocket::open(bridge, libc::ETH_P_IPV6 as u16, &ONLY_SOLICITATIONS)?;
    let send = |router: &Router, to: Receiver| {
        for frame in advertisements(router, to) {
            if let Err(error) = socket.send(&frame) {
                tracing::debug!(%error, "cannot send a router advertisement");
            }
        }
    };
    let mut current = Arc::clone(&router.borrow_and_update());
    let (mut due, mut repeats) = (Instant::now(), REPEATS);
    let mut responded: BTreeMap<Mac, Instant> = BTreeMap::new();
    let mut frame = [0; FRAME_BYTES];
    loop {
        tokio::select! {
            () = tokio::time::sleep_until(due.into()) => {
                send(&current, Receiver::ALL);
                due = Instant::now() + if repeats > 0 { REPEAT_AFTER } else { PERIOD };
                repeats = repeats.saturating_sub(1);
            }
            changed = router.changed() => {
                if changed.is_err() {
                    return Ok(());
                }
                let before = std::mem::replace(&mut current, Arc::clone(&router.borrow_and_update()));
                responded.retain(|guest, _| current.guests.contains(guest));
                if (before.mtu, &before.prefixes) != (current.mtu, &current.prefixes) {
                    (due, repeats) = (Instant::now(), REPEATS);
                }
            }
            length = socket.receive(&mut frame) => {
                let Some(guest) = solicitor(&frame[..length?]) else { continue };
                let is_early = responded.get(&guest.mac).is_some_and(|at| at.elapsed() < RESPONSE_INTERVAL);
                if current.guests.contains(&guest.mac) && !is_early {
                    responded.insert(guest.mac, Instant::now());
                    send(&current, guest);
                }
            }
        }
    }
}

/// Passes only ICMPv6 messages of type 133.
const ONLY_SOLICITATIONS: [libc::sock_filter; 6] = [
    load(libc::BPF_LD | libc::BPF_B | libc::BPF_ABS, 20),
    unless(libc::BPF_JEQ, 58, 3),
    load(libc::BPF_LD | libc::BPF_B | libc::BPF_ABS, 54),
    unless(libc::BPF_JEQ, 133, 1),
    load(libc::BPF_RET | libc::BPF_K, 0xffff),
    load(libc::BPF_RET | libc::BPF_K, 0),
];
