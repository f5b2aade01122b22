//! The guest's network interface, which only sends.

use std::fs::{File, OpenOptions};
use std::io::Write;
use std::os::fd::AsRawFd;

use anyhow::{Context, Result};
use nix::libc;
use serde_json::Value;

/// The Ethernet type and the head of an ARP request. Holm's firewall drops unknown types.
const ARP_REQUEST: [u8; 10] = [8, 6, 0, 1, 8, 0, 6, 4, 0, 1];

pub struct Nic {
    tap: File,
    frame: Vec<u8>,
}

impl Nic {
    /// Opens the tap of an entry of the configuration's `net`.
    pub fn open(net: &Value) -> Result<Self> {
        let (name, mac) = net["tap"].as_str().zip(net["mac"].as_str()).context("no tap or MAC address")?;
        let queues = if net["num_queues"].as_u64() > Some(2) { libc::IFF_MULTI_QUEUE } else { 0 };
        let ifru_flags = (libc::IFF_TAP | libc::IFF_NO_PI | queues) as libc::c_short;
        let mut request = libc::ifreq {
            ifr_name: std::array::from_fn(|at| name.as_bytes().get(at).map_or(0, |it| *it as libc::c_char)),
            ifr_ifru: libc::__c_anonymous_ifr_ifru { ifru_flags },
        };
        let tap = OpenOptions::new().write(true).open("/dev/net/tun")?;
        // SAFETY: the descriptor is open, and the kernel reads and writes one `ifreq`, which outlives the call.
        let result = unsafe { libc::ioctl(tap.as_raw_fd(), libc::TUNSETIFF, &raw mut request) };
        nix::errno::Errno::result(result).with_context(|| format!("cannot open {name}"))?;
        let mac = mac.split(':').map(|byte| u8::from_str_radix(byte, 16)).collect::<Result<Vec<_>, _>>()?;
        let padding = format!("stand-in {}", std::process::id());
        Ok(Self {
            tap,
            frame: [&[0xff; 6][..], &mac, &ARP_REQUEST, &mac, &[0; 14], padding.as_bytes()].concat(),
        })
    }

    pub fn broadcast(&self) {
        // A tap that is down refuses the frame, and a guest does not notice that.
        let _ = (&self.tap).write_all(&self.frame);
    }
}
