//! Finds spares and members on request. Any host of the LAN can send or forge an announcement, so it contains no secret and decides nothing.

use std::collections::BTreeMap;
use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::time::Duration;

use holm_api::spare::{Spare, SpareState};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tokio::net::UdpSocket;
use tokio::time::{Instant, timeout_at};

const PROBE: &[u8] = b"holm spare?";
/// A probe is padded to this size, and no response is larger. A forged sender therefore gains no traffic.
pub(super) const PACKET_BYTES: usize = 1_200;
const PROBES: u32 = 3;
const PROBE_PERIOD: Duration = Duration::from_millis(300);
const RESPONSES_MAX: usize = 256;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Announcement {
    pub id: String,
    pub host_name: String,
    pub release: String,
    pub memory_mib: u64,
    pub state: SpareState,
    pub message: String,
}

impl Announcement {
    pub fn shown(self, address: String) -> Spare {
        let Self { id, host_name, release, memory_mib, state, message } = self;
        Spare { id, host_name, address, release, memory_mib, state, message }
    }

    pub(super) fn packet(mut self) -> Vec<u8> {
        loop {
            let bytes = serde_json::to_vec(&self).expect("an announcement is plain data");
            if bytes.len() <= PACKET_BYTES || self.message.pop().is_none() {
                return bytes;
            }
        }
    }

    /// The texts reach terminals.
    pub(super) fn printable(mut self) -> Self {
        for text in [&mut self.id, &mut self.host_name, &mut self.release, &mut self.message] {
            text.retain(|c| !c.is_control());
        }
        self
    }
}

/// Responds to each probe.
pub async fn announce(socket: &UdpSocket, current: impl Fn() -> Announcement) {
    respond(socket, PROBE, |_| current().packet()).await;
}

/// Responds to each probe that begins with `question`. `response` gets the rest.
pub async fn respond(socket: &UdpSocket, question: &[u8], response: impl Fn(&[u8]) -> Vec<u8>) {
    let mut packet = [0; PACKET_BYTES];
    loop {
        match socket.recv_from(&mut packet).await {
            // A lost response is like a lost probe, which the node repeats.
            Ok((PACKET_BYTES, node)) if packet.starts_with(question) => {
                _ = socket.send_to(&response(&packet[question.len()..]), node).await
            }
            Ok(_) => {}
            Err(_) => tokio::time::sleep(PROBE_PERIOD).await,
        }
    }
}

/// The spares that respond at `target`. With `is_single`, the first one ends the search.
pub async fn search(target: SocketAddr, is_single: bool) -> io::Result<BTreeMap<SocketAddr, Announcement>> {
    let found = probe::<Announcement>(target, PROBE, is_single).await?;
    Ok(found.into_iter().map(|(spare, it)| (spare, it.printable())).collect())
}

/// The responses to `question`, by their senders.
pub async fn probe<T: DeserializeOwned>(
    target: SocketAddr,
    question: &[u8],
    is_single: bool,
) -> io::Result<BTreeMap<SocketAddr, T>> {
    let any: IpAddr =
        if target.is_ipv4() { Ipv4Addr::UNSPECIFIED.into() } else { Ipv6Addr::UNSPECIFIED.into() };
    let socket = UdpSocket::bind((any, 0)).await?;
    socket.set_broadcast(true)?;
    let (mut probe, mut packet, mut found) = (question.to_vec(), [0; PACKET_BYTES], BTreeMap::new());
    probe.resize(PACKET_BYTES, 0);
    for _ in 0..PROBES {
        socket.send_to(&probe, target).await?;
        let until = Instant::now() + PROBE_PERIOD;
        while let Ok(received) = timeout_at(until, socket.recv_from(&mut packet)).await {
            let (size, sender) = received?;
            found.extend(serde_json::from_slice(&packet[..size]).ok().map(|it: T| (sender, it)));
            if is_single && !found.is_empty() || found.len() >= RESPONSES_MAX {
                return Ok(found);
            }
            if Instant::now() >= until {
                break;
            }
        }
    }
    Ok(found)
}

/// The address that reaches all hosts on the network of `own`. None if that network has no broadcasts.
pub fn broadcast_address(own: IpAddr) -> Option<IpAddr> {
    if own.is_loopback() {
        return Some(own);
    }
    let ip = |address: Option<nix::sys::socket::SockaddrStorage>| Some(address?.as_sockaddr_in()?.ip());
    let interface =
        nix::ifaddrs::getifaddrs().ok()?.find(|it| ip(it.address).map(IpAddr::from) == Some(own))?;
    let (address, mask) = (ip(interface.address)?, ip(interface.netmask)?);
    (mask.to_bits().count_zeros() > 1).then(|| (address | !mask).into())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn response_is_printable_and_never_larger_than_its_probe() {
        let socket = UdpSocket::bind("127.0.0.1:0").await.unwrap();
        let address = socket.local_addr().unwrap();
        let spare = || Announcement {
            host_name: "a\x1b[2Jb".into(),
            message: "\"".repeat(2_000),
            ..Announcement::default()
        };
        assert!(spare().packet().len() <= PACKET_BYTES);
        let found = tokio::select! {
            () = announce(&socket, spare) => unreachable!(),
            found = search(address, true) => found.unwrap(),
        };
        assert_eq!(found[&address].host_name, "a[2Jb");
    }
}
