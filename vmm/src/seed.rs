//! Data for cloud-init in a guest: the files of its NoCloud data source, made from the VM's record alone, so that every
//! start on every node gives the same ones. The user's own cloud-config is passed on as it is; Holm's host name and
//! keys go into the metadata, so neither replaces the other.
//!
//! <https://docs.cloud-init.io/en/latest/reference/datasources/nocloud.html>

pub(crate) mod disk;
#[cfg(test)]
mod schema_tests;

use std::fmt;
use std::net::Ipv4Addr;

use holm_model::VmId;
use holm_model::names::host_name;
use serde_json::{Map, Value, json};

use crate::nic::{Nic, StaticAddress};

pub(crate) use self::disk::write;

/// Data for a guest's cloud-init, beside the guest's name and network. It holds secrets, so it is never written
/// anywhere but into the seed disk, and its `Debug` form hides it.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct Seed {
    /// The instance id of a restored guest, if it is not the VM's id.
    pub instance_id: Option<VmId>,
    /// The number and the MAC of each interface that the VM is to have. A guest configures its network once: an interface
    /// that is missing at its first start may be there at the next.
    pub macs: Vec<(u8, String)>,
    /// Public keys that may log in, as lines of `authorized_keys`.
    pub ssh_keys: Vec<String>,
    /// User data as the user wrote them: cloud-config, a script, or whatever else cloud-init takes.
    pub user_data: Option<String>,
    /// The password of the default user, in the format of crypt(3).
    pub password_hash: Option<String>,
    /// Whether the guest gets a boot hook that puts added vCPUs and interfaces to use.
    pub has_boot_hook: bool,
    /// Whether DHCP identifies the guest by its MAC address. The default is its machine id, which a clone shares with its source.
    pub sends_mac_to_dhcp: bool,
}

impl fmt::Debug for Seed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Seed({} ssh keys, user data: {})", self.ssh_keys.len(), self.user_data.is_some())
    }
}

/// The files of the seed disk, by name.
#[derive(Clone, PartialEq, Eq)]
struct Files(Vec<(&'static str, String)>);

/// Vendor data that puts added hardware to use. A boot hook runs at every boot and is not merged with the user's
/// cloud-config, so neither replaces the other.
const BOOT_HOOK: &str = concat!("#cloud-boothook\n", include_str!("seed/boot-hook.sh"));

/// cloud-init runs the user data, makes SSH host keys and configures the network whenever the instance id differs from the one
/// stored on the disk. So the id follows the disk, wherever it runs and whichever VM it is restored into.
fn files(seed: &Seed, vm: VmId, name: &str, nics: &[Nic]) -> Files {
    let metadata = json!({
        "instance-id": seed.instance_id.unwrap_or(vm).to_string(),
        "local-hostname": host_name(name),
        "public-keys": seed.ssh_keys,
    });
    let mut network = network_config(&seed.macs, nics);
    let interfaces = network["ethernets"].as_object_mut().into_iter().flat_map(Map::values_mut);
    for interface in interfaces.filter(|interface| seed.sends_mac_to_dhcp && interface["dhcp4"] == true) {
        interface["dhcp-identifier"] = json!("mac");
    }
    let mut files = vec![
        // JSON is YAML too, and needs no quoting rules of its own.
        ("meta-data", format!("{metadata:#}\n")),
        ("user-data", seed.user_data.clone().unwrap_or_default()),
        ("network-config", format!("{network:#}\n")),
    ];
    files.extend(vendor_data(seed).map(|text| ("vendor-data", text)));
    Files(files)
}

/// The password is vendor data, so that it also reaches a clone, which gets no user data. The user's own settings override it.
fn vendor_data(seed: &Seed) -> Option<String> {
    let Some(hash) = &seed.password_hash else { return seed.has_boot_hook.then(|| BOOT_HOOK.to_owned()) };
    let config = format!("#cloud-config\n{}\n", json!({"password": hash, "chpasswd": {"expire": false}}));
    let mut parts = vec![json!({"type": "text/cloud-config", "content": config})];
    parts.extend(seed.has_boot_hook.then(|| json!({"type": "text/cloud-boothook", "content": BOOT_HOOK})));
    Some(format!("#cloud-config-archive\n{:#}\n", Value::from(parts)))
}

/// The interfaces are found by their MAC and named `eth0`, `eth1` and so on: cloud-init on Fedora and its like
/// configures by name, so they need one. It renames them at every boot, so the numbers must not change.
///
/// A guest keeps this configuration, so it has no MTU where DHCP provides one. IPv6 needs no setting, because
/// systemd-networkd, cloud-init's NetworkManager and the kernel all take the EUI-64 address from router advertisements.
fn network_config(macs: &[(u8, String)], nics: &[Nic]) -> Value {
    let one = |(number, mac): &(u8, String)| {
        // Without the search domain, systemd-resolved does not look up the short names of other VMs. The schema of
        // cloud-init requires a string, because `route` is a value too.
        let overrides = json!({"use-domains": "true"});
        let name = format!("eth{number}");
        let Some(nic) = nics.iter().find(|nic| nic.mac == *mac) else {
            // An interface that is missing holds up no boot, and does not keep other interfaces from their names.
            return (
                name,
                json!({"match": {"macaddress": mac}, "dhcp4": true, "dhcp4-overrides": overrides, "optional": true}),
            );
        };
        let mut config = json!({"match": {"macaddress": mac}, "set-name": name});
        match &nic.address {
            None => (config["dhcp4"], config["dhcp4-overrides"]) = (json!(true), overrides),
            Some(StaticAddress { ip, prefix_len, gateway, dns }) => {
                (config["dhcp4"], config["mtu"]) = (json!(false), json!(nic.mtu));
                config["addresses"] = json!([format!("{ip}/{prefix_len}")]);
                if let Some(gateway) = gateway {
                    config["routes"] = json!([{"to": "0.0.0.0/0", "via": gateway}]);
                }
                if !dns.is_empty() {
                    config["nameservers"] = json!({"addresses": addresses(dns)});
                }
            }
        }
        (name, config)
    };
    let ethernets: Map<String, Value> = macs.iter().map(one).collect();
    json!({"version": 2, "ethernets": ethernets})
}

fn addresses(addresses: &[Ipv4Addr]) -> Vec<String> {
    addresses.iter().map(Ipv4Addr::to_string).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    pub(super) fn nic(number: u8, address: Option<StaticAddress>) -> Nic {
        Nic {
            tap: format!("tap{number}"),
            mac: format!("52:54:00:00:00:{number:02x}"),
            mtu: 1450,
            is_multi_queue: false,
            index: None,
            address,
        }
    }

    fn file(files: &Files, name: &str) -> Value {
        let (_, text) = files.0.iter().find(|(file, _)| *file == name).expect(name);
        serde_json::from_str(text).expect(name)
    }

    #[test]
    fn metadata_names_the_instance_after_the_vm_and_carries_the_keys() {
        let seed = Seed { ssh_keys: vec!["ssh-ed25519 AAAA me@\"here\"".into()], ..Seed::default() };
        let vm = VmId(uuid::Uuid::from_u128(7));
        let files = files(&seed, vm, "Web_1", &[]);
        assert_eq!(
            file(&files, "meta-data"),
            json!({
                "instance-id": "00000000-0000-0000-0000-000000000007",
                "local-hostname": "web-1",
                "public-keys": ["ssh-ed25519 AAAA me@\"here\""],
            })
        );
    }

    #[test]
    fn restored_guest_keeps_the_instance_id_of_its_disk() {
        let seed = Seed { instance_id: Some(VmId(uuid::Uuid::from_u128(3))), ..Seed::default() };
        let files = files(&seed, VmId(uuid::Uuid::from_u128(7)), "web", &[]);
        assert_eq!(file(&files, "meta-data")["instance-id"], "00000000-0000-0000-0000-000000000003");
    }

    #[test]
    fn interfaces_are_found_by_mac_and_a_missing_interface_does_not_delay_the_boot() {
        let address = StaticAddress {
            ip: Ipv4Addr::new(192, 168, 7, 20),
            prefix_len: 24,
            gateway: Some(Ipv4Addr::new(192, 168, 7, 1)),
            dns: vec![Ipv4Addr::new(192, 168, 7, 2)],
        };
        let macs = [(0, 1), (1, 2), (3, 3)].map(|(number, mac)| (number, nic(mac, None).mac));
        assert_eq!(
            network_config(&macs, &[nic(1, None), nic(2, Some(address))]),
            json!({"version": 2, "ethernets": {
                "eth0": {
                    "match": {"macaddress": "52:54:00:00:00:01"}, "set-name": "eth0", "dhcp4": true,
                    "dhcp4-overrides": {"use-domains": "true"},
                },
                "eth1": {
                    "match": {"macaddress": "52:54:00:00:00:02"}, "set-name": "eth1", "mtu": 1450, "dhcp4": false,
                    "addresses": ["192.168.7.20/24"],
                    "routes": [{"to": "0.0.0.0/0", "via": "192.168.7.1"}],
                    "nameservers": {"addresses": ["192.168.7.2"]},
                },
                "eth3": {
                    "match": {"macaddress": "52:54:00:00:00:03"}, "dhcp4": true, "optional": true,
                    "dhcp4-overrides": {"use-domains": "true"},
                },
            }})
        );
    }

    #[test]
    fn boot_hook_is_vendor_data_and_leaves_the_user_data_alone() {
        let seed = Seed { user_data: Some("#cloud-config\n".into()), ..Seed::default() };
        let of = |seed: &Seed| files(seed, VmId(uuid::Uuid::from_u128(7)), "web", &[]).0;
        let (without, with) = (of(&seed), of(&Seed { has_boot_hook: true, ..seed }));
        assert_eq!(with[..3], without);
        assert_eq!(with[3].0, "vendor-data");
        assert!(with[3].1.starts_with("#cloud-boothook\n#!/bin/sh\n"));
    }

    #[test]
    fn password_joins_the_boot_hook_in_the_vendor_data() {
        let seed = Seed { password_hash: Some("$6$a$b".into()), has_boot_hook: true, ..Seed::default() };
        let text = vendor_data(&seed).unwrap();
        let parts: Value =
            serde_json::from_str(text.strip_prefix("#cloud-config-archive\n").unwrap()).unwrap();
        let config = parts[0]["content"].as_str().unwrap().strip_prefix("#cloud-config\n").unwrap();
        assert_eq!(
            config.parse::<Value>().unwrap(),
            json!({"password": "$6$a$b", "chpasswd": {"expire": false}})
        );
        assert_eq!(parts[1], json!({"type": "text/cloud-boothook", "content": BOOT_HOOK}));
    }

    #[test]
    fn only_a_new_guest_identifies_itself_to_dhcp_by_its_mac() {
        for (sends_mac_to_dhcp, expected) in [(false, Value::Null), (true, json!("mac"))] {
            let seed = Seed { macs: vec![(0, nic(1, None).mac)], sends_mac_to_dhcp, ..Seed::default() };
            let files = files(&seed, VmId(uuid::Uuid::from_u128(7)), "web", &[nic(1, None)]);
            assert_eq!(file(&files, "network-config")["ethernets"]["eth0"]["dhcp-identifier"], expected);
        }
    }

    #[test]
    fn keys_and_user_data_do_not_show_in_debug_output() {
        let (ssh_keys, user_data) = (vec!["ssh-rsa KEY".into()], Some("password".into()));
        let seed = Seed { ssh_keys, user_data, ..Seed::default() };
        assert_eq!(format!("{seed:?}"), "Seed(1 ssh keys, user data: true)");
    }
}
