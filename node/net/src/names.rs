//! Names of everything that Holm makes on a host. Each daemon has a scope of its own, so that several on one host do
//! not collide, and so that each recognises its own interfaces after a crash.

use std::fmt;
use std::os::unix::ffi::OsStrExt;
use std::path::Path;

use holm_model::VmId;
use sha2::{Digest, Sha256};

/// Common prefix of all bridges on which guests have their gateway: firewall rules of the host may use `holm+` or
/// `"holm*"`.
pub const BRIDGES: &str = "holm";

/// Common prefix of the WireGuard interfaces of all daemons.
pub const MESHES: &str = "hmesh-";

const DIGITS: &[u8; 32] = b"abcdefghijklmnopqrstuvwxyz234567";

/// One daemon of this host: three letters or digits that follow from its run directory.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct Scope([u8; 3]);

impl Scope {
    /// The scope of the daemon that uses `run_dir`.
    pub fn of(run_dir: &Path) -> Self {
        let mut text = [0; 3];
        write_digits(&Sha256::digest(run_dir.as_os_str().as_bytes()), &mut text);
        Self(text)
    }

    /// The bridge of network `number`.
    pub fn bridge(self, number: u16) -> String {
        format!("{BRIDGES}{self}-{number}")
    }

    /// Prefix of the names of this daemon's bridges, and of no others.
    pub fn bridges(self) -> String {
        format!("{BRIDGES}{self}-")
    }

    /// The tunnel of network `number` to other nodes.
    pub fn tunnel(self, number: u16) -> String {
        format!("{}{number}", self.tunnels())
    }

    /// Prefix of the names of this daemon's tunnels, and of no others.
    pub fn tunnels(self) -> String {
        format!("hv{self}-")
    }

    /// Prefix of the names of this daemon's taps, and of no others.
    pub fn taps(self) -> String {
        format!("ht{self}")
    }

    /// The bridge that contains a network interface of the host. It has the host's own addresses, so
    /// [`owns`](Self::owns), whose interfaces may be removed at any time, does not include it.
    pub fn lan(self, device: &str) -> String {
        self.fitted("hb", device, None)
    }

    /// The bridge that carries one VLAN of an interface.
    pub fn vlan_bridge(self, device: &str, vlan: u16) -> String {
        self.fitted("hw", device, Some(vlan))
    }

    /// The interface for one VLAN of another interface.
    pub fn vlan(self, device: &str, vlan: u16) -> String {
        self.fitted("hl", device, Some(vlan))
    }

    /// A name with readable parts if there is room.
    fn fitted(self, kind: &str, device: &str, vlan: Option<u16>) -> String {
        let what = vlan.map_or_else(|| device.to_owned(), |vlan| format!("{device}.{vlan}"));
        let name = format!("{kind}{self}-{what}");
        if name.len() <= LONGEST {
            return name;
        }
        let mut digits = [0; 9];
        write_digits(&Sha256::digest(what), &mut digits);
        format!("{kind}{self}-{}", digits.map(char::from).iter().collect::<String>())
    }

    /// The daemon's tables in nftables, one of each family.
    pub fn table(self) -> String {
        format!("holm_{self}")
    }

    /// The table that a daemon has while it needs the host to forward IPv6 packets.
    pub fn routing_table(self) -> String {
        format!("{}{ROUTING}", self.table())
    }

    /// The WireGuard interface. The networks of guests leave it alone, so [`owns`](Self::owns) does not include it.
    pub fn mesh(self) -> String {
        format!("{MESHES}{self}")
    }

    /// The table that guards the WireGuard interface.
    pub fn mesh_table(self) -> String {
        format!("{}_mesh", self.table())
    }

    /// The scope as a number, for objects that have no name.
    pub fn number(self) -> u32 {
        let [a, b, c] = self.0;
        u32::from_be_bytes([0, a, b, c])
    }

    /// Whether this daemon made the interface and may remove it.
    pub fn owns(self, interface: &str) -> bool {
        interface.starts_with(&self.bridges())
            || ["hv", "hw", "hl"].iter().any(|kind| interface.starts_with(&format!("{kind}{self}-")))
            || (interface.starts_with(&self.taps()) && interface.len() == LONGEST)
    }
}

impl fmt::Display for Scope {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.iter().try_for_each(|byte| write!(f, "{}", char::from(*byte)))
    }
}

impl fmt::Debug for Scope {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Scope({self})")
    }
}

const ROUTING: &str = "_routing";

/// Whether some daemon's [`Scope::routing_table`] gives this name.
pub fn is_routing_table(name: &str) -> bool {
    name.starts_with("holm_") && name.ends_with(ROUTING)
}

/// Whether some daemon's [`Scope::lan`] gives this name.
pub fn is_lan_bridge(name: &str) -> bool {
    name.starts_with("hb") && name.as_bytes().get(5) == Some(&b'-')
}

/// The longest name that Linux allows.
const LONGEST: usize = 15;

/// The tap of interface `index` of a VM. The same VM and index always give the same name.
pub fn tap_name(scope: Scope, vm: VmId, index: u8) -> String {
    let mut digits = [0; 10];
    write_digits(&Sha256::new().chain_update(vm.0.as_bytes()).chain_update([index]).finalize(), &mut digits);
    let digits: String = digits.iter().map(|byte| char::from(*byte)).collect();
    format!("{}{digits}", scope.taps())
}

/// Writes a digit for five bits of each byte of a hash.
fn write_digits(hash: &[u8], into: &mut [u8]) {
    for (digit, byte) in into.iter_mut().zip(hash) {
        *digit = DIGITS[usize::from(byte % 32)];
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    fn vm(n: u128) -> VmId {
        VmId(uuid::Uuid::from_u128(n))
    }

    #[test]
    fn every_name_fits_and_belongs_to_its_daemon_alone() {
        let [one, other] = ["/run/holm", "/tmp/holm/n2"].map(|dir| Scope::of(Path::new(dir)));
        let long = "enp0s31f6np0";
        for name in [
            one.bridge(4094),
            one.tunnel(4094),
            tap_name(one, vm(1), 0),
            one.vlan_bridge(long, 4094),
            one.vlan("eth0", 100),
        ] {
            assert!(name.len() <= 15, "{name}");
            assert!(one.owns(&name) && !other.owns(&name), "{name}");
        }
        assert!(one.lan("eth0").len() <= 15 && one.lan(long).len() <= 15);
        for foreign in [one.lan("eth0").as_str(), "eth0", "docker0", "holm0", "htop", "virbr0"] {
            assert!(!one.owns(foreign), "{foreign}");
        }
    }

    #[test]
    fn a_tap_keeps_its_name_across_releases() {
        // Running guests hold their taps while the daemon is upgraded.
        assert_eq!(tap_name(Scope::of(Path::new("/run/holm")), vm(1), 0), "httdhukmtnim4nh");
    }

    #[test]
    fn ten_thousand_taps_have_ten_thousand_names() {
        let scope = Scope::of(Path::new("/run/holm"));
        let names: BTreeSet<String> =
            (0..10_000).map(|n| tap_name(scope, vm(n / 2), (n % 2) as u8)).collect();
        assert_eq!(names.len(), 10_000);
    }
}
