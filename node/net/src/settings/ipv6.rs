//! IPv6 forwarding. Unlike IPv4, it has one switch for the whole host, `all/forwarding`. An interface's own setting only
//! selects whether the host behaves as a router there, and a router ignores router advertisements. Holm therefore
//! switches forwarding on for the host, but keeps the setting of every interface.
//!
//! The kernel treats every value other than 0 as "on". Holm writes 2, so that every daemon can tell, even after a crash,
//! that the host forwards only for Holm. An administrator or a program that writes 1 takes the setting over.

use std::fs::{self, File};
use std::io;
use std::time::{Duration, Instant};

use nix::fcntl::{Flock, FlockArg};

const OFF: &str = "0";
const FOR_HOLM: &str = "2";

/// Settings of a gateway, which has the same addresses on every node and answers for the guests of other daemons. The
/// last one marks the others as done.
const OF_ROUTERS: [(&str, &str, &str); 6] = [
    ("conf", "accept_ra", "0"),
    ("conf", "accept_dad", "0"),
    ("conf", "disable_ipv6", "0"),
    ("neigh", "proxy_delay", "0"),
    ("conf", "forwarding", "1"),
    ("conf", "proxy_ndp", "1"),
];

/// The reason for which the host forwards IPv6 packets.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Forwarding {
    Off,
    ForHolm,
    /// The host is a router without Holm.
    ForOthers,
}

fn read(kind: &str, interface: &str, setting: &str) -> Option<String> {
    let text = fs::read_to_string(format!("/proc/sys/net/ipv6/{kind}/{interface}/{setting}")).ok()?;
    Some(text.trim().to_owned())
}

fn write(kind: &str, interface: &str, setting: &str, value: &str) -> io::Result<()> {
    fs::write(format!("/proc/sys/net/ipv6/{kind}/{interface}/{setting}"), value)
}

fn is_set(interface: &str, setting: &str, value: &str) -> bool {
    read("conf", interface, setting).is_some_and(|found| found == value)
}

/// As [`write`], for an interface that its owner may remove at any time.
fn write_if_present(interface: &str, setting: &str, value: &str) -> io::Result<()> {
    match write("conf", interface, setting, value) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        written => written,
    }
}

/// Whether the kernel has IPv6, and the administrator has not disabled it.
pub fn is_enabled() -> bool {
    is_set("all", "disable_ipv6", "0")
}

/// Whether the host forwards IPv6 packets, and why.
pub fn forwarding() -> Forwarding {
    match read("conf", "all", "forwarding").as_deref() {
        None | Some(OFF) => Forwarding::Off,
        Some(FOR_HOLM) => Forwarding::ForHolm,
        Some(_) => Forwarding::ForOthers,
    }
}

/// Whether the interface is an IPv6 gateway of guests.
pub fn is_router(interface: &str) -> bool {
    let mut settings = OF_ROUTERS.iter().rev();
    settings.all(|(kind, setting, value)| read(kind, interface, setting).as_deref() == Some(value))
}

/// Makes the interface an IPv6 gateway of guests, or ends that.
///
/// # Errors
/// When settings are read-only, as in some containers.
pub fn set_router(interface: &str, is_router: bool) -> io::Result<()> {
    keeping_advertised_routes(|| match is_router {
        true => OF_ROUTERS.iter().try_for_each(|(kind, name, value)| write(kind, interface, name, value)),
        false => ["forwarding", "proxy_ndp"].iter().try_for_each(|name| write("conf", interface, name, OFF)),
    })
}

/// Switches the host's forwarding on or off, unless the host is a router without Holm. Completes an interrupted call.
///
/// # Errors
/// When settings are read-only, as in some containers.
pub fn forward(on: bool) -> io::Result<()> {
    let is_done = || match forwarding() {
        Forwarding::Off => !on,
        Forwarding::ForHolm => on && !is_set("lo", "forwarding", FOR_HOLM),
        Forwarding::ForOthers => true,
    };
    if is_done() {
        return Ok(());
    }
    keeping_advertised_routes(|| {
        if is_done() {
            return Ok(());
        }
        let own_value = |name: &str| read("conf", name, "forwarding").filter(|value| value != FOR_HOLM);
        let before: Vec<_> = interfaces()?.into_iter().map(|name| (own_value(&name), name)).collect();
        // The kernel copies this value to every interface.
        write("conf", "all", "forwarding", if on { FOR_HOLM } else { OFF })?;
        before.iter().try_for_each(|(value, name)| {
            write_if_present(name, "forwarding", value.as_deref().unwrap_or(OFF))
        })
    })
}

/// The interfaces with IPv6 settings. The template for new ones is first, and `lo` is last.
fn interfaces() -> io::Result<Vec<String>> {
    let entries = fs::read_dir("/proc/sys/net/ipv6/conf")?;
    let names = entries.filter_map(|entry| entry.ok()?.file_name().into_string().ok());
    let mut names: Vec<String> = names.filter(|name| name != "all").collect();
    names.sort_by_key(|name| (name != "default", name == "lo"));
    Ok(names)
}

/// Runs `change`. Whenever forwarding is switched on for any interface, the kernel deletes the routes from router
/// advertisements on all interfaces, except where `accept_ra` is 2.
fn keeping_advertised_routes(change: impl FnOnce() -> io::Result<()>) -> io::Result<()> {
    let _lock = lock_namespace();
    let mut listening = interfaces()?;
    listening.retain(|name| name != "default" && is_set(name, "accept_ra", "1"));
    let replace = |old, new| {
        let mut unchanged = listening.iter().filter(|name| is_set(name, "accept_ra", old));
        unchanged.try_for_each(|name| write_if_present(name, "accept_ra", new))
    };
    let changed = replace("1", "2").and_then(|()| change());
    changed.and(replace("2", "1"))
}

/// Keeps the other daemons of this host from changing the settings meanwhile. Any user can hold this lock, so the wait
/// is limited.
fn lock_namespace() -> Option<Flock<File>> {
    let begun = Instant::now();
    while begun.elapsed() < Duration::from_secs(2) {
        match Flock::lock(File::open("/proc/thread-self/ns/net").ok()?, FlockArg::LockExclusiveNonblock) {
            Ok(lock) => return Some(lock),
            Err(_) => std::thread::sleep(Duration::from_millis(5)),
        }
    }
    None
}
