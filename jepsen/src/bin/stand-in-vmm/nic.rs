//! The guest's network interface, which only sends. As in the real VMM, its worker ends when the tap refuses a frame.

use std::fs::{File, OpenOptions};
use std::io::Write;
use std::os::fd::AsRawFd;
use std::sync::mpsc;
use std::time::SystemTime;

use anyhow::{Context, Result};
use nix::libc;
use serde_json::Value;

/// The Ethernet type and the head of an ARP request. Holm's firewall drops unknown types.
const ARP_REQUEST: [u8; 10] = [8, 6, 0, 1, 8, 0, 6, 4, 0, 1];

pub struct Nic {
    pub id: String,
    /// A thread with the worker's name lives as long as this.
    worker: Option<mpsc::Sender<()>>,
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
        let id = net["id"].as_str().context("no id")?.to_owned();
        let (worker, end) = mpsc::channel::<()>();
        std::thread::Builder::new().name(format!("{id}_qp0")).spawn(move || end.recv())?;
        Ok(Self {
            id,
            worker: Some(worker),
            tap,
            frame: [&[0xff; 6][..], &mac, &ARP_REQUEST, &mac, &[0; 14], padding.as_bytes()].concat(),
        })
    }

    pub fn broadcast(&mut self) {
        if self.worker.is_some()
            && let Err(error) = self.tap.write_all(&self.frame)
        {
            let (id, time) = (&self.id, SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default());
            log!(
                "cloud-hypervisor: {time:?}: <{id}_qp0> WARN: -- Corrupted request detected ({id}_qp0: {error}). Setting device \
                 status to 'NEEDS_RESET'"
            );
            self.worker = None;
        }
    }
}
