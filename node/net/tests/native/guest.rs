//! A guest: a network namespace whose interface is joined to a tap of its node, as a VM's is.

use std::fs::File;
use std::io::{ErrorKind, Read, Write};
use std::os::fd::{AsFd, AsRawFd};
use std::os::unix::net::UnixStream;
use std::sync::{Arc, Weak};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use holm_net::tap;
use nix::libc;
use nix::poll::{PollFd, PollFlags, PollTimeout, poll};

use crate::namespace::{Namespace, PATIENCE};

pub struct Guest {
    pub namespace: Namespace,
    /// The guest's end of the cable.
    interface: Arc<File>,
    /// The tap of the node, which the thread of the cable holds open.
    tap: Weak<File>,
    /// The cable and the thread that carries the frames; closing the cable unplugs the guest.
    cable: Option<(UnixStream, JoinHandle<()>)>,
}

impl Drop for Guest {
    fn drop(&mut self) {
        self.unplug();
    }
}

/// The script with which the DHCP client applies an answer.
const CONFIGURE: &str = r#"#!/bin/sh
[ "$1" = bound ] || [ "$1" = renew ] || exit 0
ip address replace $ip/$mask dev $interface
ip link set $interface mtu $mtu
ip route replace default via $router
echo "ip=$ip/$mask router=$router dns=$dns hostname=$hostname mtu=$mtu lease=$lease"
"#;

impl Guest {
    /// Plugs a guest with this MAC into the tap `name` of `node`.
    pub fn plug(node: &Namespace, name: &str, mac: &str) -> Self {
        let namespace = Namespace::new();
        let interface = Arc::new(namespace.run(|| tap::open("eth0")).expect("the guest has an interface"));
        namespace.sh(&format!("ip link set eth0 address {mac} up"));
        let mut guest = Self { namespace, interface, tap: Weak::new(), cable: None };
        guest.move_to(node, name);
        guest
    }

    /// Connects the guest to another tap. It keeps its addresses and connections, as in a live migration.
    pub fn move_to(&mut self, node: &Namespace, name: &str) {
        self.unplug();
        let begun = Instant::now();
        let host_end = loop {
            match node.run(|| tap::open(name)) {
                // A process that another test starts has inherited the tap, until it executes its program.
                Err(error) if error.kind() == ErrorKind::ResourceBusy && begun.elapsed() < PATIENCE => {
                    std::thread::sleep(Duration::from_millis(10));
                }
                opened => break Arc::new(opened.expect("the VM opens its tap")),
            }
        };
        self.tap = Arc::downgrade(&host_end);
        let guest_end = Arc::clone(&self.interface);
        let (cable, far) = UnixStream::pair().expect("a pair of sockets");
        let carrier = std::thread::spawn(move || carry(&host_end, &guest_end, &far));
        self.cable = Some((cable, carrier));
    }

    /// With offloads, TCP passes the tap in frames of up to 64 KiB without checksums. Cloud Hypervisor switches them on for
    /// every guest whose driver supports them, as that of Linux does.
    #[allow(dead_code, reason = "only the benchmark calls it")]
    pub fn set_offloads(&self, is_on: bool) {
        let offloads = if is_on { libc::TUN_F_CSUM | libc::TUN_F_TSO4 | libc::TUN_F_TSO6 } else { 0 };
        for end in [&self.interface, &self.tap.upgrade().expect("the guest is plugged in")] {
            // SAFETY: the descriptor is open, and the call takes a plain number.
            let result =
                unsafe { libc::ioctl(end.as_raw_fd(), libc::TUNSETOFFLOAD, libc::c_ulong::from(offloads)) };
            nix::errno::Errno::result(result).expect("the tap has offloads");
        }
    }

    pub fn unplug(&mut self) {
        if let Some((cable, carrier)) = self.cable.take() {
            // A process that another test starts may have inherited the cable.
            let _ = cable.shutdown(std::net::Shutdown::Both);
            // The tap is free once the thread has ended.
            let _ = carrier.join();
        }
    }

    /// Gives the guest the address of port `n` of the network `default`, without DHCP.
    pub fn configure(&self, n: u8) {
        self.namespace
            .sh(&format!("ip address add 10.86.0.{n}/16 dev eth0; ip route add default via 10.86.0.1"));
    }

    /// Asks for an address once, takes it, and returns the answer; none if no answer came.
    pub fn ask_dhcp(&self) -> Option<String> {
        let dir = tempfile::tempdir().expect("a directory");
        let (draft, script) = (dir.path().join("draft"), dir.path().join("script"));
        std::fs::write(&draft, CONFIGURE).expect("write the draft");
        // Another process writes the script: a process that another test starts could inherit it open for writing from
        // this one, and nobody could execute it.
        self.namespace.sh(&format!("install -m 755 {} {}", draft.display(), script.display()));
        let mut client = self.namespace.command("udhcpc");
        client.args([
            "-i", "eth0", "-f", "-q", "-n", "-t", "30", "-T", "1", "-O", "mtu", "-O", "hostname", "-s",
        ]);
        let output = client.arg(&script).output().expect("the client starts");
        let said = String::from_utf8_lossy(&output.stdout).into_owned();
        said.lines().find(|line| line.starts_with("ip=")).map(str::to_owned)
    }
}

/// Carries frames between both ends until the cable is cut.
fn carry(one: &File, other: &File, cable: &UnixStream) {
    let mut frame = vec![0; 1 << 17];
    loop {
        let mut ready =
            [one.as_fd(), other.as_fd(), cable.as_fd()].map(|end| PollFd::new(end, PollFlags::POLLIN));
        poll(&mut ready, PollTimeout::NONE).expect("wait for a frame");
        let is_ready = ready.map(|end| end.any().unwrap_or(true));
        if is_ready[2] {
            return;
        }
        for (is_ready, mut from, mut to) in [(is_ready[0], one, other), (is_ready[1], other, one)] {
            // An interface that is off accepts no frames; these tests do not need the lost ones.
            if is_ready && let Ok(length) = from.read(&mut frame) {
                let _ = to.write(&frame[..length]);
            }
        }
    }
}
