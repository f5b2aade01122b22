//! Receives the DHCP requests of the guests on one bridge.

use std::io;
use std::sync::Arc;

use nix::libc;
use tokio::sync::watch;

use crate::dhcp::{Leases, answer};
use crate::packet_socket::{FRAME_BYTES, PacketSocket, load, unless};

/// Serves the guests on the bridge with this number.
///
/// # Errors
/// When the bridge was removed.
pub async fn serve(bridge: u32, leases: &watch::Receiver<Arc<Leases>>) -> io::Result<()> {
    let socket = PacketSocket::open(bridge, libc::ETH_P_IP as u16, &ONLY_QUESTIONS)?;
    let mut frame = [0; FRAME_BYTES];
    loop {
        let length = socket.receive(&mut frame).await?;
        let known = Arc::clone(&leases.borrow());
        let Some(answer) = answer(&known, &frame[..length]) else { continue };
        // A guest that gets no answer asks again.
        if let Err(error) = socket.send(&answer) {
            tracing::debug!(%error, "cannot send a DHCP response");
        }
    }
}

/// Passes only datagrams to port 67: the bridge also carries all other traffic of the guests.
const ONLY_QUESTIONS: [libc::sock_filter; 11] = [
    load(libc::BPF_LD | libc::BPF_H | libc::BPF_ABS, 12),
    unless(libc::BPF_JEQ, 0x0800, 8),
    load(libc::BPF_LD | libc::BPF_B | libc::BPF_ABS, 23),
    unless(libc::BPF_JEQ, 17, 6),
    // Later fragments have no ports.
    load(libc::BPF_LD | libc::BPF_H | libc::BPF_ABS, 20),
    libc::sock_filter {
        code: (libc::BPF_JMP | libc::BPF_JSET | libc::BPF_K) as u16,
        jt: 4,
        jf: 0,
        k: 0x1fff,
    },
    load(libc::BPF_LDX | libc::BPF_B | libc::BPF_MSH, 14),
    load(libc::BPF_LD | libc::BPF_H | libc::BPF_IND, 16),
    unless(libc::BPF_JEQ, 67, 1),
    load(libc::BPF_RET | libc::BPF_K, 0xffff),
    load(libc::BPF_RET | libc::BPF_K, 0),
];
