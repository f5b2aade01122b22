//! A wide-area link between two namespaces, as the device `wan` in each. It carries IP packets, so TCP sees their delay and their
//! loss. Not every kernel has netem.

use std::collections::VecDeque;
use std::fs::File;
use std::io::{Read, Write};
use std::os::fd::{AsFd, AsRawFd};
use std::sync::{Arc, Mutex, Weak};
use std::time::{Duration, Instant};

use anyhow::Result;
use nix::libc;
use nix::poll::{PollFd, PollFlags, poll};

use crate::netns::{Network, in_namespace};

const POLL_MS: u8 = 20;

#[derive(Clone, Copy, Debug)]
pub struct Quality {
    pub round_trip: Duration,
    /// Larger packets are dropped without an ICMP message. With 0, the link is down.
    pub mtu: usize,
}

impl Quality {
    pub const GOOD: Self = Self { round_trip: Duration::ZERO, mtu: 1_500 };
}

/// The devices disappear when this is dropped.
pub struct Uplink(Arc<Mutex<Quality>>);

impl Uplink {
    /// # Errors
    /// If the kernel has no tun devices.
    pub fn between(network: &Network, ends: [usize; 2]) -> Result<Self> {
        let quality = Arc::new(Mutex::new(Quality::GOOD));
        let [a, b] = ends.map(|end| in_namespace(network.path(end), open));
        let (a, b) = (a?, b?);
        for (from, to) in [(a.try_clone()?, b.try_clone()?), (b, a)] {
            let quality = Arc::downgrade(&quality);
            std::thread::spawn(move || carry(from, to, &quality));
        }
        Ok(Self(quality))
    }

    pub fn set(&self, quality: Quality) {
        *self.0.lock().expect("no holder of the lock panics") = quality;
    }
}

fn open() -> Result<File> {
    let tun = File::options().read(true).write(true).open("/dev/net/tun")?;
    let ifr_ifru =
        libc::__c_anonymous_ifr_ifru { ifru_flags: (libc::IFF_TUN | libc::IFF_NO_PI) as libc::c_short };
    let mut request = libc::ifreq { ifr_name: [0; libc::IFNAMSIZ], ifr_ifru };
    request.ifr_name[..3].copy_from_slice(&b"wan".map(|letter| letter as libc::c_char));
    // SAFETY: the descriptor is open, and the kernel uses one `ifreq`, which outlives the call.
    nix::errno::Errno::result(unsafe { libc::ioctl(tun.as_raw_fd(), libc::TUNSETIFF, &raw mut request) })?;
    Ok(tun)
}

fn carry(mut from: File, mut to: File, quality: &Weak<Mutex<Quality>>) {
    let (mut on_the_way, mut packet) = (VecDeque::new(), [0; 2_000]);
    while let Some(quality) = quality.upgrade().and_then(|it| it.lock().ok().map(|it| *it)) {
        if poll(&mut [PollFd::new(from.as_fd(), PollFlags::POLLIN)], POLL_MS) == Ok(1)
            && let Ok(length) = from.read(&mut packet)
            && length <= quality.mtu
        {
            on_the_way.push_back((Instant::now() + quality.round_trip / 2, packet[..length].to_vec()));
        }
        while let Some((_, arrived)) = on_the_way.pop_front_if(|(due, _)| *due <= Instant::now()) {
            // The other device may still be down.
            let _ = to.write_all(&arrived);
        }
    }
}
