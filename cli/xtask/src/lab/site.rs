//! Two hosts and a witness, each a QEMU process. They are linked only by Unix sockets in the run's directory.
//!
//! ```text
//!   host1 ── lan, control, monitor ── witness ── lan, control, monitor ── host2
//! ```
//! The witness runs the script, so it outlives every failure of a host. Its QEMU contains a hub for each network, and its
//! serial ports lead to the QEMU monitors of the hosts, through which `hosts.sh` cuts their power or their cable. A spare
//! is connected like a host.

use std::fs::File;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, bail};

use crate::interrupt;
use crate::process::Running;

/// The name of a machine, and the last byte of its addresses.
pub type Host = (&'static str, u8);

pub const FIRST_HOST: &str = "host1";
const SPARE: &str = "spare";
const HOSTS: &[Host] = &[(FIRST_HOST, 1), ("host2", 2), (SPARE, 4)];
pub const WITNESS: &str = "witness";
pub const WITNESS_MEMORY_MIB: u32 = 1024;

/// The networks, in the order of a machine's interfaces. Commands use `control`, which a proof never cuts.
const NETWORKS: [&str; 2] = ["lan", "control"];
/// Size of the sparse disk for a host's `/var/lib/holm`.
const DATA_BYTES: u64 = 40 << 30;
/// Size of the spare's further disk. An erasure reads all of it, and a node reserves 10 GiB.
const USED_BYTES: u64 = 13 << 30;
const LISTEN_TIMEOUT: Duration = Duration::from_secs(120);
/// With this feature, QEMU copies memory byte by byte. In pages that held the code of an earlier guest, a single write to a file then
/// stalls the host until it is marked as down.
const WITHOUT_ERMS: &str = "max-x86_64-cpu.erms=off";

pub fn hosts(has_spare: bool) -> &'static [Host] {
    if has_spare { HOSTS } else { &HOSTS[..2] }
}

/// Starts the hosts from the commands that `machine` makes, and waits until the witness can connect to them.
///
/// # Errors
/// When QEMU cannot be started, or ends at once.
pub fn start_hosts(
    scratch: &Path,
    hosts: &[Host],
    machine: impl Fn(&str) -> Command,
) -> anyhow::Result<Vec<Running>> {
    let mut running = Vec::new();
    for &(name, number) in hosts {
        let disk = File::create(scratch.join(format!("{name}.data")));
        disk.and_then(|disk| disk.set_len(DATA_BYTES))
            .with_context(|| format!("cannot create a disk for {name}"))?;
        if name == SPARE {
            let disk = File::create(scratch.join("spare.used"));
            disk.and_then(|disk| disk.set_len(USED_BYTES)).context("cannot create the spare's used disk")?;
        }
        running.push(Running::start(machine(name).args(host_options(name, number)))?);
    }
    for (host, (name, _)) in running.iter_mut().zip(hosts) {
        interrupt::wait_for(&format!("the sockets of {name}"), LISTEN_TIMEOUT, || {
            if host.0.try_wait()?.is_some() {
                bail!("QEMU could not start {name}. A lab with two hosts needs QEMU 7.2 or later");
            }
            Ok(NETWORKS
                .iter()
                .all(|network| scratch.join(format!("{name}.{network}")).exists())
                .then_some(()))
        })?;
    }
    Ok(running)
}

fn host_options(name: &str, number: u8) -> Vec<String> {
    let mut options = vec![
        ("-global", WITHOUT_ERMS.to_owned()),
        ("-drive", format!("file={name}.data,format=raw,if=virtio,cache=unsafe,discard=unmap")),
        ("-qmp", format!("unix:{name}.monitor,server=on,wait=off")),
    ];
    if name == SPARE {
        // It ignores discards, so mkfs cannot erase it. The late slot makes it /dev/vdc.
        options.push(("-drive", "file=spare.used,format=raw,if=none,id=used,cache=unsafe".to_owned()));
        options.push(("-device", "virtio-blk-pci,drive=used,serial=USED1,addr=0x10".to_owned()));
    }
    for (index, network) in NETWORKS.iter().enumerate() {
        options.push((
            "-netdev",
            format!("stream,id={network},server=on,addr.type=unix,addr.path={name}.{network}"),
        ));
        options.push(interface(network, index, number));
    }
    flatten(options)
}

/// The options that connect the witness to the hosts.
pub fn witness_options(hosts: &[Host]) -> Vec<String> {
    let mut options = vec![("-global", WITHOUT_ERMS.to_owned())];
    for (name, _) in hosts {
        options.push(("-serial", format!("unix:{name}.monitor")));
    }
    for (hub, network) in NETWORKS.iter().enumerate() {
        for (name, _) in hosts {
            let cable = format!("{name}.{network}");
            options
                .push(("-netdev", format!("stream,id={cable},server=off,addr.type=unix,addr.path={cable}")));
            options.push(("-netdev", format!("hubport,id={cable}.port,hubid={hub},netdev={cable}")));
        }
        options.push(("-netdev", format!("hubport,id={network},hubid={hub}")));
        options.push(interface(network, hub, 3));
    }
    flatten(options)
}

fn interface(network: &str, index: usize, machine: u8) -> (&'static str, String) {
    ("-device", format!("virtio-net-pci,netdev={network},romfile=,mac=02:00:00:00:{index:02}:{machine:02}"))
}

fn flatten(options: Vec<(&str, String)>) -> Vec<String> {
    options.into_iter().flat_map(|(option, value)| [option.to_owned(), value]).collect()
}
