//! Evaluates the matches that `iptables` stores in nftables rules. Their settings are C structures from the kernel's
//! `xt_*.h` headers.

use super::packet::{Packet, SOURCE_PORT, UNTRACKED};

/// Whether the packet meets the match; none if that is not known.
pub fn matches(name: &str, settings: &[u8], packet: &Packet) -> Option<bool> {
    let word = |offset: usize| settings.get(offset..)?.first_chunk().copied().map(u16::from_ne_bytes);
    match name {
        "comment" => Some(true),
        // `xt_udp` and `xt_tcp` begin with the ranges of source and destination ports.
        "udp" | "tcp" => {
            let inverted = *settings.get(if name == "udp" { 8 } else { 11 })?;
            let from = (word(0)?..=word(2)?).contains(&SOURCE_PORT) != (inverted & 1 != 0);
            Some(from && (word(4)?..=word(6)?).contains(&packet.port?) != (inverted & 2 != 0))
        }
        // `xt_multiport_v1`: direction, count, 15 ports, 15 flags that begin a range, inversion.
        "multiport" => {
            const DESTINATION: u8 = 1;
            let port = packet.port.filter(|_| settings.first() == Some(&DESTINATION))?;
            let mut is_listed = false;
            for n in 0..usize::from(*settings.get(1)?) {
                let last = if *settings.get(32 + n)? == 0 { n } else { n + 1 };
                is_listed |= (word(2 + 2 * n)?..=word(2 + 2 * last)?).contains(&port);
            }
            Some(is_listed != (*settings.get(47)? != 0))
        }
        // `xt_conntrack_mtinfo3`: the fields to compare, those to invert, and the states.
        "conntrack" => {
            const BY_STATE: u16 = 1;
            const DESTINATION_TRANSLATED: u16 = 1 << 7;
            // iptables has another bit for untracked packets.
            let state = if packet.state() == UNTRACKED { 1 << 8 } else { packet.state() };
            let state = state | if packet.is_published { DESTINATION_TRANSLATED } else { 0 };
            let is_match = (word(150)? & state != 0) != (word(148)? & BY_STATE != 0);
            (word(146)? & BY_STATE != 0).then_some(is_match)
        }
        _ => None,
    }
}
