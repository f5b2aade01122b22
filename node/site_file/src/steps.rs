//! The requests that make the changes of a plan. Each is one write of the API, unless its description says otherwise.

use std::collections::BTreeSet;

use holm_api::backups::CreateBackupSchedule;
use holm_api::site::Link;
use holm_api::{
    CreateNetwork, CreateSecurityGroup, CreateVm, CreateVolume, InterfaceOptions, PatchImage, PatchNetwork,
    PatchVm, PortRequest, ResizeVm, SetSnapshotSchedule,
};

use crate::{ConfigStep, Record, SiteImage, SiteVm};

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Step {
    /// The key of the record.
    pub record: String,
    pub work: Work,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Work {
    SetLink(Link),
    Config(ConfigStep),
    /// The file comes before the steps, from the client, from the top or from a download.
    ImportImage(SiteImage),
    PatchImage(PatchImage),
    CreateNetwork(CreateNetwork),
    PatchNetwork(PatchNetwork),
    /// Without rules, because they can name groups that come later.
    CreateGroup(CreateSecurityGroup),
    SetRules(CreateSecurityGroup),
    CreateVolume(CreateVolume),
    GrowVolume(u64),
    /// Whether backups leave the volume out.
    ExcludeVolume(bool),
    PutSchedule(CreateBackupSchedule),
    Vm(VmStep),
    DeleteSchedule,
    /// Removes the rules of a group that is about to be deleted, because they can name other such groups.
    ClearRules,
    DeleteGroup,
    DeleteNetwork,
    DeleteImage,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum VmStep {
    Protect(bool),
    Delete,
    Unpublish(Vec<String>),
    DetachVolume(String),
    DetachInterface(String),
    Resize(ResizeVm),
    Patch(Box<PatchVm>),
    AttachVolume(String),
    AttachInterface(PortRequest),
    SetInterface(String, InterfaceOptions),
    /// Stops the VM, gives these interfaces their addresses, and starts it again.
    Readdress(Vec<PortRequest>),
    Publish {
        ports: Vec<String>,
        allow_reserved_ports: bool,
    },
    Create(Box<CreateVm>),
    SetSnapshotSchedule(Option<SetSnapshotSchedule>),
    /// Takes a snapshot, rebuilds the VM, checks it, and returns to the snapshot if that fails.
    UpdateImage(String),
}

impl Step {
    pub fn name(&self) -> &str {
        self.record.split_once('/').map_or("", |(_, name)| name)
    }

    /// Records come before their users, and capacity, ports and volumes are freed before they are taken.
    pub(super) fn rank(&self) -> u8 {
        match &self.work {
            Work::SetLink(_) | Work::ImportImage(_) | Work::DeleteSchedule => 0,
            Work::PatchImage(_)
            | Work::CreateNetwork(_)
            | Work::PatchNetwork(_)
            | Work::CreateGroup(_)
            | Work::Config(ConfigStep::Put(_)) => 1,
            Work::SetRules(_)
            | Work::CreateVolume(_)
            | Work::GrowVolume(_)
            | Work::ExcludeVolume(_)
            | Work::Vm(VmStep::Protect(false)) => 2,
            Work::Vm(
                VmStep::Delete | VmStep::Unpublish(_) | VmStep::DetachVolume(_) | VmStep::DetachInterface(_),
            ) => 3,
            Work::Vm(VmStep::Patch(patch)) if !patch.remove_usb.is_empty() => 3,
            Work::Vm(VmStep::Create(_)) => 5,
            Work::Vm(VmStep::SetSnapshotSchedule(_)) | Work::PutSchedule(_) => 6,
            Work::Vm(VmStep::UpdateImage(_)) => 7,
            Work::Vm(VmStep::Protect(true)) | Work::ClearRules => 8,
            // A VM that returns to its old image must keep its old check.
            Work::Vm(VmStep::Patch(patch)) if patch.readiness.is_some() => 8,
            Work::Vm(_) => 4,
            Work::DeleteGroup
            | Work::DeleteNetwork
            | Work::DeleteImage
            | Work::Config(ConfigStep::Remove(_)) => 9,
        }
    }
}

fn on(record: &Record, works: impl IntoIterator<Item = Work>) -> Vec<Step> {
    works.into_iter().map(|work| Step { record: record.key(), work }).collect()
}

pub fn create(wanted: &Record) -> Vec<Step> {
    let works = match wanted.clone() {
        Record::Link(link) => vec![Work::SetLink(link)],
        Record::Config(it) => vec![Work::Config(ConfigStep::Put(it))],
        Record::Image(image) => vec![Work::ImportImage(image)],
        Record::Network(network) => vec![Work::CreateNetwork(network)],
        Record::SecurityGroup(group) => {
            vec![
                Work::CreateGroup(CreateSecurityGroup { rules: Some(Vec::new()), ..group.clone() }),
                Work::SetRules(group),
            ]
        }
        Record::Volume(volume) => vec![Work::CreateVolume(volume)],
        Record::BackupSchedule(schedule) => vec![Work::PutSchedule(schedule)],
        Record::Vm(vm) => {
            let schedule = vm.snapshot_schedule.map(|schedule| VmStep::SetSnapshotSchedule(Some(schedule)));
            let request = CreateVm { readiness: vm.readiness, ..vm.request };
            [VmStep::Create(Box::new(request))].into_iter().chain(schedule).map(Work::Vm).collect()
        }
    };
    on(wanted, works)
}

pub fn delete(live: &Record) -> Vec<Step> {
    let works = match live {
        Record::Link(_) | Record::Volume(_) => Vec::new(),
        Record::Config(it) => vec![Work::Config(ConfigStep::Remove(it.clone()))],
        Record::Image(_) => vec![Work::DeleteImage],
        Record::Network(_) => vec![Work::DeleteNetwork],
        Record::SecurityGroup(_) => vec![Work::ClearRules, Work::DeleteGroup],
        Record::Vm(_) => vec![Work::Vm(VmStep::Delete)],
        Record::BackupSchedule(_) => vec![Work::DeleteSchedule],
    };
    on(live, works)
}

/// The steps for the `changed` settings. They leave all others as they are.
pub fn update(wanted: &Record, live: &Record, changed: &BTreeSet<String>, restarts: bool) -> Vec<Step> {
    if changed.is_empty() {
        return Vec::new();
    }
    let has = |setting: &str| changed.contains(setting);
    let only_in = |these: &Option<Vec<String>>, others: &Option<Vec<String>>| -> Vec<String> {
        let is_missing = |it: &&String| has("allow") && !others.iter().flatten().any(|other| other == *it);
        these.iter().flatten().filter(is_missing).cloned().collect()
    };
    let works = match (wanted.clone(), live) {
        (Record::Link(link), _) => vec![Work::SetLink(link)],
        (Record::Config(new), Record::Config(old)) => {
            vec![Work::Config(ConfigStep::Put(old.with_settings_of(&new, changed)))]
        }
        (Record::Image(image), _) => {
            let properties = under(changed, "properties.")
                .map(|key| (key.to_owned(), image.properties.get(key).cloned()))
                .collect();
            Vec::from_iter(
                Some(PatchImage { name: None, properties })
                    .filter(|it| !it.properties.is_empty())
                    .map(Work::PatchImage),
            )
        }
        (Record::Network(network), Record::Network(old)) => vec![Work::PatchNetwork(PatchNetwork {
            allow: only_in(&network.allow, &old.allow),
            revoke: only_in(&old.allow, &network.allow),
            ipv6: has("ipv6").then_some(network.ipv6),
            subnet6: network.subnet6.filter(|_| has("subnet6")),
            resolvers: has("resolvers").then_some(network.resolvers),
            domain: has("domain").then(|| network.domain.unwrap_or_default()),
            encrypted: network.encrypted.filter(|_| has("encrypted")),
            device: network.device.filter(|_| has("device")),
            vlan: has("vlan").then(|| network.vlan.unwrap_or_default()),
            subnet: network.subnet.filter(|_| has("subnet")),
            gateway: has("gateway").then(|| network.gateway.unwrap_or_default()),
            range: has("range").then(|| network.range.unwrap_or_default()),
            force: network.force,
            ..PatchNetwork::default()
        })],
        (Record::SecurityGroup(new), Record::SecurityGroup(old)) => {
            vec![Work::SetRules(CreateSecurityGroup {
                description: if has("description") { new.description } else { old.description.clone() },
                rules: if has("rules") { new.rules } else { old.rules.clone() },
                name: new.name,
            })]
        }
        (Record::Volume(volume), _) => {
            let grow = volume.size_gib.filter(|_| has("size")).map(Work::GrowVolume);
            grow.into_iter()
                .chain(has("no_backup").then_some(Work::ExcludeVolume(volume.no_backup)))
                .collect()
        }
        (Record::BackupSchedule(schedule), _) => vec![Work::PutSchedule(schedule)],
        (Record::Vm(new), Record::Vm(old)) => {
            update_vm(&new, &old.request, changed, restarts).into_iter().map(Work::Vm).collect()
        }
        (Record::Network(_) | Record::SecurityGroup(_) | Record::Vm(_) | Record::Config(_), _) => Vec::new(),
    };
    on(wanted, works)
}

fn update_vm(wanted: &SiteVm, old: &CreateVm, changed: &BTreeSet<String>, restarts: bool) -> Vec<VmStep> {
    let (new, has) = (&wanted.request, |setting: &str| changed.contains(setting));
    let mut steps = Vec::from_iter(has("protected").then_some(VmStep::Protect(new.protected)));
    if ["flavor", "vcpus", "memory", "disk"].into_iter().any(has) {
        steps.push(VmStep::Resize(ResizeVm {
            flavor: has("flavor").then(|| new.flavor.clone()),
            vcpus: if has("vcpus") { new.vcpus } else { old.vcpus },
            memory_mib: if has("memory") { new.memory_mib } else { old.memory_mib },
            disk_gib: if has("disk") { new.disk_gib } else { old.disk_gib },
            restart: restarts,
        }));
    }
    let patch = PatchVm {
        // A change of the copies would otherwise choose the availability.
        availability: new.availability.filter(|_| has("availability") || has("copies")),
        copies: has("copies").then(|| new.copies.unwrap_or(1)),
        disk_loss: has("disk_loss").then_some(new.disk_loss),
        restart_policy: new.restart_policy.filter(|_| has("restart_policy")),
        start_order: has("start_order").then_some(new.start_order),
        start_delay_s: has("start_delay").then_some(new.start_delay_s),
        screen: has("screen").then_some(new.screen),
        add_usb: if has("usb") { without(&new.usb, &old.usb) } else { Vec::new() },
        smbios: has("smbios").then(|| new.smbios.clone().unwrap_or_default()),
        limits: has("limits").then(|| new.limits.unwrap_or_default()),
        description: has("description").then(|| new.description.clone()),
        tags: has("tags").then(|| new.tags.clone()),
        metadata: under(changed, "metadata.")
            .map(|key| (key.to_owned(), new.metadata.get(key).cloned()))
            .collect(),
        ..PatchVm::default()
    };
    steps.extend((patch != PatchVm::default()).then(|| VmStep::Patch(Box::new(patch))));
    let remove_usb = without(&old.usb, &new.usb);
    if has("usb") && !remove_usb.is_empty() {
        steps.push(VmStep::Patch(Box::new(PatchVm { remove_usb, ..PatchVm::default() })));
    }
    if has("volumes") {
        steps.extend(without(&old.volumes, &new.volumes).into_iter().map(VmStep::DetachVolume));
        steps.extend(without(&new.volumes, &old.volumes).into_iter().map(VmStep::AttachVolume));
    }
    let (closed, opened) = (without(&old.publish, &new.publish), without(&new.publish, &old.publish));
    steps.extend((has("publish") && !closed.is_empty()).then_some(VmStep::Unpublish(closed)));
    steps.extend(update_interfaces(
        new.networks.as_deref().unwrap_or_default(),
        old.networks.as_deref().unwrap_or_default(),
        changed,
    ));
    let allow_reserved_ports = new.allow_reserved_ports;
    steps.extend(
        (has("publish") && !opened.is_empty())
            .then_some(VmStep::Publish { ports: opened, allow_reserved_ports }),
    );
    steps.extend(has("snapshot_schedule").then_some(VmStep::SetSnapshotSchedule(wanted.snapshot_schedule)));
    steps.extend(has("image").then(|| VmStep::UpdateImage(new.image.clone())));
    if has("readiness") {
        let readiness = Some(wanted.readiness.clone().unwrap_or_default());
        steps.push(VmStep::Patch(Box::new(PatchVm { readiness, ..PatchVm::default() })));
    }
    steps
}

fn update_interfaces(new: &[PortRequest], old: &[PortRequest], changed: &BTreeSet<String>) -> Vec<VmStep> {
    let is_in =
        |ports: &[PortRequest], port: &PortRequest| ports.iter().any(|other| other.network == port.network);
    let (mut steps, mut readdressed) = (Vec::new(), Vec::new());
    if changed.contains("networks") {
        steps.extend(
            old.iter()
                .filter(|port| !is_in(new, port))
                .map(|port| VmStep::DetachInterface(port.network.clone())),
        );
        // Without a list, an interface would inherit the groups of the others.
        let explicit = |port: &PortRequest| PortRequest {
            security_groups: Some(port.security_groups.clone().unwrap_or_default()),
            ..port.clone()
        };
        steps.extend(
            new.iter().filter(|port| !is_in(old, port)).map(|port| VmStep::AttachInterface(explicit(port))),
        );
    }
    for port in new.iter().filter(|port| is_in(old, port)) {
        let has = |setting: &str| changed.contains(&format!("networks.{}.{setting}", port.network));
        let options = InterfaceOptions {
            security_groups: has("security_groups").then(|| port.security_groups.clone().unwrap_or_default()),
            ingress_bits_per_s: has("ingress_limit").then(|| port.ingress_bits_per_s.unwrap_or(0)),
            egress_bits_per_s: has("egress_limit").then(|| port.egress_bits_per_s.unwrap_or(0)),
            extra_addresses: has("extra_addresses").then(|| port.extra_addresses.clone().unwrap_or_default()),
        };
        steps.extend(
            (options != InterfaceOptions::default())
                .then(|| VmStep::SetInterface(port.network.clone(), options)),
        );
        let (ip, mac) = (port.ip.clone().filter(|_| has("ip")), port.mac.clone().filter(|_| has("mac")));
        readdressed.extend((ip.is_some() || mac.is_some()).then(|| PortRequest {
            network: port.network.clone(),
            ip,
            mac,
            ..PortRequest::default()
        }));
    }
    steps.extend((!readdressed.is_empty()).then_some(VmStep::Readdress(readdressed)));
    steps
}

/// Whether `setting` is the address or the MAC address of the interface on `network`.
pub fn is_address_of(setting: &str, network: &str) -> bool {
    let rest = setting.strip_prefix("networks.").and_then(|rest| rest.strip_prefix(network));
    matches!(rest, Some(".ip" | ".mac"))
}

fn under<'a>(settings: &'a BTreeSet<String>, prefix: &'a str) -> impl Iterator<Item = &'a str> {
    settings.iter().filter_map(move |setting| setting.strip_prefix(prefix))
}

fn without(items: &[String], others: &[String]) -> Vec<String> {
    items.iter().filter(|item| !others.contains(item)).cloned().collect()
}
