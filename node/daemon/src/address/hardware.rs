//! The identifiers of a machine that a copy of its disk does not take along.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use serde::{Deserialize, Serialize};
use uuid::Uuid;

/// Many boards leave the factory with one of these.
const PLACEHOLDERS: [u128; 5] = [
    0,
    u128::MAX,
    0x03000200_0400_0500_0006_000700080009,
    0x00020003_0004_0005_0006_000700080009,
    0x12345678_1234_5678_90ab_cddeefaabbcc,
];

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Hardware {
    dmi_uuid: Option<Uuid>,
    permanent_macs: BTreeSet<String>,
}

impl Hardware {
    /// An identifier that cannot be read is left out. `classes` is `/sys/class`.
    pub fn read(classes: &Path) -> Self {
        let uuid = text(classes, "dmi/id/product_uuid").and_then(|text| text.parse::<Uuid>().ok());
        let interfaces = fs::read_dir(classes.join("net")).into_iter().flatten().flatten();
        Self {
            dmi_uuid: uuid.filter(|uuid| !PLACEHOLDERS.contains(&uuid.as_u128())),
            permanent_macs: interfaces.filter_map(|entry| permanent_mac(&entry.path())).collect(),
        }
    }

    /// Each kind of identifier that both have must match, because vendors repeat UUIDs and people move network cards.
    pub fn is_same_as(&self, other: &Self) -> bool {
        self.matches(other) == [true].into()
    }

    /// A machine with one replaced part is neither the same nor another one.
    pub fn is_other_than(&self, other: &Self) -> bool {
        self.matches(other) == [false].into()
    }

    fn matches(&self, other: &Self) -> BTreeSet<bool> {
        let uuid = self.dmi_uuid.zip(other.dmi_uuid).map(|(one, other)| one == other);
        let (one, other) = (&self.permanent_macs, &other.permanent_macs);
        let macs = (!one.is_empty() && !other.is_empty()).then(|| !one.is_disjoint(other));
        uuid.into_iter().chain(macs).collect()
    }
}

fn permanent_mac(interface: &Path) -> Option<String> {
    let is_permanent = text(interface, "addr_assign_type")? == "0";
    let own = text(interface, "address").filter(|_| is_permanent);
    let mac = text(interface, "bonding_slave/perm_hwaddr").or(own)?;
    (interface.join("device").exists() && mac.contains(|c| c != '0' && c != ':')).then_some(mac)
}

fn text(dir: &Path, file: &str) -> Option<String> {
    Some(fs::read_to_string(dir.join(file)).ok()?.trim().to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A machine with one network card, whose address has this `addr_assign_type`.
    fn machine(uuid: u128, mac: &str, assigned: &str) -> Hardware {
        let dir = tempfile::tempdir().unwrap();
        for (file, text) in [
            ("dmi/id/product_uuid", Uuid::from_u128(uuid).to_string().as_str()),
            ("net/eth0/address", mac),
            ("net/eth0/addr_assign_type", assigned),
            ("net/eth0/device", ""),
            ("net/virtual/address", "02:ff"),
            ("net/virtual/addr_assign_type", "0"),
        ] {
            let path = dir.path().join(file);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, format!("{text}\n")).unwrap();
        }
        Hardware::read(dir.path())
    }

    #[test]
    fn same_hardware_needs_a_match_and_no_contradiction() {
        let none = PLACEHOLDERS[2];
        for (case, before, now, expected) in [
            ("unchanged", machine(1, "0a", "0"), machine(1, "0a", "0"), true),
            ("only a MAC", machine(none, "0a", "0"), machine(none, "0a", "0"), true),
            ("random MACs", machine(1, "0a", "1"), machine(1, "0b", "1"), true),
            ("repeated UUID", machine(1, "0a", "0"), machine(1, "0b", "0"), false),
            ("moved card", machine(1, "0a", "0"), machine(2, "0a", "0"), false),
            ("MAC from the disk", machine(none, "0a", "3"), machine(none, "0a", "3"), false),
        ] {
            assert_eq!(before.is_same_as(&now), expected, "{case}");
            assert!(!before.is_other_than(&now), "{case}");
        }
    }
}
