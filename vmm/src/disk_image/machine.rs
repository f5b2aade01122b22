//! The description of a VM from another hypervisor. Its readers put each item of their source either into a field of
//! [`Machine`] or under an [`Omission`], and that includes the items that they do not know.

use std::collections::BTreeMap;

use holm_model::limits::{VM_PORTS_MAX, VM_VOLUMES_MAX};
use holm_model::port::Mac;
use holm_model::smbios::Smbios;

/// The most names in one warning. The rest is counted.
const NAMES_MAX: usize = 250;
const NAME_CHARS_MAX: usize = 120;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Machine {
    pub name: Option<String>,
    pub vcpus: Option<u32>,
    pub memory_mib: Option<u64>,
    pub is_windows: bool,
    /// Under Glance's name, such as `aarch64`.
    pub architecture: Option<String>,
    pub start_order: Option<i32>,
    /// Its texts are safe between single quotes.
    pub identity: Smbios,
    /// Whether this is a template that cloud-init must still configure.
    pub expects_seed: bool,
    /// None if the source does not describe the hardware.
    pub interfaces: Option<Vec<Interface>>,
    pub(super) drives: Vec<Drive>,
    notes: Vec<String>,
    omissions: BTreeMap<Omission, Names>,
}

/// A connected network interface.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Interface {
    /// A valid name that resembles that of the bridge or port group.
    pub network: String,
    pub mac: Option<Mac>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Drive {
    /// The name of its file in the archive.
    File(Role, String),
    Empty {
        size_gib: u64,
    },
}

/// The use of a file of the archive.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    Disk,
    Cd,
    /// A disk that the VM's hardware does not include.
    Detached,
}

/// A reason why items are left out. The warnings have this order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Omission {
    MissingFile,
    SurplusDisk,
    Tpm,
    Address,
    Disconnected,
    SurplusInterface,
    Identity,
    CloudInit,
    Property,
    Device,
    Controller,
    OtherSize,
    OtherVm,
    File,
    Setting,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct Names {
    listed: Vec<String>,
    more: usize,
}

// The texts below state these limits.
const _: () = assert!(VM_VOLUMES_MAX == 16 && VM_PORTS_MAX == 8);

impl Omission {
    fn text(self) -> &'static str {
        match self {
            Self::MissingFile => {
                "the archive does not contain these disks of the VM, so import them separately"
            }
            Self::SurplusDisk => "a VM has at most 16 volumes, so it does not get these",
            Self::Tpm => {
                "VMs have no TPM. A guest that keeps its disk's key in one, as BitLocker does, needs its recovery key. \
                 Not imported"
            }
            Self::Address => {
                "the guest keeps these fixed addresses only in its own configuration, so connect it to a network with \
                 their subnet"
            }
            Self::Disconnected => "these network interfaces were disconnected, so the VM does not get them",
            Self::SurplusInterface => "a VM has at most 8 network interfaces, so it does not get these",
            Self::Identity => {
                "Holm cannot offer these parts of the SMBIOS identity, so check the licences that depend on them"
            }
            Self::CloudInit => {
                "these cloud-init settings are not imported. With --no-seed, the guest keeps those that it has applied"
            }
            Self::Property => {
                "Holm does not pass these OVF properties to the guest, so set them in the guest itself"
            }
            Self::Device => "these devices of the VM are not imported",
            Self::Controller => "virtio disks replace these controllers, so the guest needs that driver",
            Self::OtherSize => {
                "these other deployment sizes, and the hardware that only they have, are not imported"
            }
            Self::OtherVm => "the hardware of the other VMs is not imported",
            Self::File => "these files of the archive are not imported",
            Self::Setting => "these settings are not imported",
        }
    }
}

impl Machine {
    pub(super) fn omit(&mut self, why: Omission, name: impl AsRef<str>) {
        let (names, name) = (self.omissions.entry(why).or_default(), printable(name.as_ref()));
        // Several devices can have the same setting, and several sizes the same device.
        let may_repeat =
            matches!(why, Omission::Setting | Omission::Property | Omission::OtherSize | Omission::OtherVm);
        if may_repeat && names.listed.contains(&name) {
            return;
        }
        match names.listed.len() < NAMES_MAX {
            true => names.listed.push(name),
            false => names.more += 1,
        }
    }

    /// Adds a warning. Texts from the archive must have passed [`printable`].
    pub(super) fn note(&mut self, text: impl Into<String>) {
        self.notes.push(text.into());
    }

    pub(super) fn add_interface(&mut self, label: &str, interface: Interface, is_connected: bool) {
        let mac = interface.mac.map(|mac| format!(" with the MAC address {mac}")).unwrap_or_default();
        let name = format!("{label} on {}{mac}", interface.network);
        let interfaces = self.interfaces.get_or_insert_default();
        match (is_connected, interfaces.len() < VM_PORTS_MAX) {
            (true, true) => interfaces.push(interface),
            (true, false) => self.omit(Omission::SurplusInterface, name),
            (false, _) => self.omit(Omission::Disconnected, name),
        }
    }

    /// Sets one key of the identity. `source` names it in a warning if the value cannot be used.
    pub(super) fn set_identity(&mut self, key: &str, value: Option<String>, source: &str) {
        let mut identity = self.identity.clone();
        let value = value.filter(|text| !text.contains(['\'', '`']));
        let is_set = identity.value_mut(key).zip(value).map(|(place, value)| *place = Some(value)).is_some();
        match identity.checked() {
            Ok(checked) if is_set => self.identity = checked.unwrap_or_default(),
            _ => self.omit(Omission::Identity, source),
        }
    }

    pub(super) fn set_architecture(&mut self, name: &str) {
        if name != "x86_64" {
            self.note(format!("the VM has the architecture {name}, and Holm does not emulate processors"));
        }
        self.architecture = Some(name.to_owned());
    }

    /// Names everything that is left out.
    pub fn warnings(&self) -> Vec<String> {
        let sentence = |(why, Names { listed, more }): (&Omission, &Names)| {
            let more = if *more == 0 { String::new() } else { format!(" and {more} more") };
            format!("{}: {}{more}", why.text(), listed.join(", "))
        };
        self.notes.iter().cloned().chain(self.omissions.iter().map(sentence)).collect()
    }
}

/// A text from an archive as one short line.
pub(super) fn printable(text: &str) -> String {
    let words = text.split(|c: char| c.is_control() || c.is_whitespace()).filter(|word| !word.is_empty());
    let line = words.collect::<Vec<_>>().join(" ");
    match line.char_indices().nth(NAME_CHARS_MAX) {
        Some((end, _)) => format!("{}…", &line[..end]),
        None => line,
    }
}
