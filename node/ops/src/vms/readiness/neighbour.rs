//! Finds the owner of an address on a LAN in the host's ARP table.

use std::io;
use std::net::Ipv4Addr;
use std::time::Duration;

use holm_model::port::Mac;
use tokio::net::UdpSocket;

const DISCARD_PORT: u16 = 9;
const REPLY_WAIT: Duration = Duration::from_millis(500);

/// If several devices have an entry, the first of these applies.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Neighbour {
    Guest {
        device: String,
    },
    Other,
    Silent,
    /// The host has not looked for the address on any of its links.
    Absent,
}

/// Unless the guest is known to have the address, an empty datagram makes the kernel look for it. No router forwards that.
pub async fn resolve(address: Ipv4Addr, guest: &[Mac]) -> io::Result<Neighbour> {
    if let found @ Neighbour::Guest { .. } = find(address, guest)? {
        return Ok(found);
    }
    let socket = UdpSocket::bind((Ipv4Addr::UNSPECIFIED, 0)).await?;
    socket.set_ttl(1)?;
    socket.send_to(&[], (address, DISCARD_PORT)).await?;
    tokio::time::sleep(REPLY_WAIT).await;
    find(address, guest)
}

pub fn find(address: Ipv4Addr, guest: &[Mac]) -> io::Result<Neighbour> {
    Ok(in_table(&std::fs::read_to_string("/proc/net/arp")?, address, guest))
}

fn in_table(table: &str, address: Ipv4Addr, guest: &[Mac]) -> Neighbour {
    let entry = |line: &str| {
        let [ip, _, flags, mac, _, device] = Vec::from_iter(line.split_whitespace())[..] else { return None };
        (ip.parse() == Ok(address)).then(|| match mac.parse::<Mac>() {
            // A failed entry keeps its last MAC address.
            _ if flags == "0x0" => Neighbour::Silent,
            Ok(mac) if guest.contains(&mac) => Neighbour::Guest { device: device.to_owned() },
            _ => Neighbour::Other,
        })
    };
    table.lines().filter_map(entry).min().unwrap_or(Neighbour::Absent)
}
