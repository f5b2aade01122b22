//! The one comparison of VM settings, for restores, moves between cells and clones.
//!
//! It refers to other records by name, so the two VMs can be in different clusters. A setting that one side does not show is
//! not compared. For example, the record of a VM does not show its user data.

mod setting;
mod shown;

use std::collections::BTreeMap;

pub use self::setting::Setting;
use crate::backup::VmBackup;
use crate::network::PortRequest;
use crate::snapshot::SetSnapshotSchedule;
use crate::vm::{Availability, CreateVm, GuestLimits};

/// The values of each known setting of a VM. A setting that is not set has no values.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct Settings(BTreeMap<Setting, Vec<String>>);

/// A setting whose values differ between two VMs. The values can include user data.
#[derive(Clone, PartialEq, Eq)]
pub struct Difference {
    pub setting: Setting,
    pub before: Vec<String>,
    pub after: Vec<String>,
}

impl Difference {
    /// Describes each value that only the first VM has, such as `published port 8080:80`.
    pub fn missing(&self) -> impl Iterator<Item = String> {
        let missing = self.before.iter().filter(|value| !self.after.contains(value));
        missing.map(|value| self.setting.describe(value))
    }
}

impl VmBackup {
    /// The request with all settings that a creation accepts. `vm` has only those that every release can read.
    pub fn request(&self) -> CreateVm {
        CreateVm {
            description: self.description.clone(),
            tags: self.tags.clone(),
            metadata: self.metadata.clone(),
            protected: self.protected,
            copies: self.copies,
            readiness: self.readiness.clone(),
            screen: self.screen,
            usb: self.usb.clone(),
            smbios: self.smbios.clone(),
            limits: self.limits,
            ..self.vm.clone()
        }
    }
}

impl Settings {
    /// The settings in a backup, or in the description of a moving VM.
    pub fn of_backup(backup: &VmBackup) -> Self {
        let VmBackup {
            images,
            instance_id,
            profile,
            snapshot_schedule,
            extra_specs,
            // These are part of `request`.
            vm: _,
            description: _,
            tags: _,
            metadata: _,
            protected: _,
            copies: _,
            readiness: _,
            screen: _,
            usb: _,
            smbios: _,
            limits: _,
            // Only a guest that gets more vCPUs while it runs can notice this.
            one_socket: _,
            // These describe the backup and its disks.
            format: _,
            id: _,
            cluster: _,
            cluster_id: _,
            predecessors: _,
            project: _,
            taken_at: _,
            was_on: _,
            disk_bytes: _,
            paused_ms: _,
            frozen: _,
            freeze_problem: _,
            left_out: _,
            volumes: _,
            excluded_volumes: _,
            other_excluded_serials: _,
            has_shifted_interfaces: _,
            hold: _,
        } = backup;
        let settings = Self::of_request(&backup.request())
            .with(Setting::ImageDigest, images.iter().map(|image| &image.sha256))
            .with(Setting::InstanceId, instance_id)
            .with(Setting::Profile, [format!("{:?}", profile.unwrap_or_default())])
            .with_schedule(*snapshot_schedule);
        // Earlier releases did not record extra specs, so an empty list is no evidence.
        if extra_specs.is_empty() { settings } else { settings.with_extra_specs(extra_specs) }
    }

    fn of_request(request: &CreateVm) -> Self {
        let CreateVm {
            name,
            flavor,
            vcpus,
            memory_mib,
            disk_gib,
            image,
            // A backup has no ISOs.
            iso: _,
            second_iso: _,
            screen,
            usb,
            smbios,
            limits,
            one_socket: _,
            kernel,
            initramfs,
            no_seed,
            cmdline,
            node,
            on_no_host,
            availability,
            copies,
            disk_loss,
            restart_policy,
            start_order,
            start_delay_s,
            readiness,
            availability_zone,
            node_selector,
            tolerations,
            group,
            different_host,
            same_host,
            near,
            priority,
            preemptible,
            volumes,
            networks,
            publish,
            ssh_keys,
            user_data,
            password_hash,
            description,
            tags,
            metadata,
            protected,
            // These only affect the creation. Key pairs become `ssh_keys`.
            cell: _,
            allow_reserved_ports: _,
            keypairs: _,
            default_ssh_keys: _,
            off: _,
            restore: _,
            count: _,
            atomic: _,
        } = request;
        let unless_empty = |text: &String| Some(text.clone()).filter(|text| !text.is_empty());
        let flag = |is_set: bool| is_set.then_some("yes");
        Self::default()
            .with(Setting::Name, [name])
            .with(Setting::Flavor, unless_empty(flavor))
            .with(Setting::Vcpus, vcpus)
            .with(Setting::Memory, memory_mib.map(|mib| format!("{mib} MiB")))
            .with(Setting::Disk, disk_gib.map(|gib| format!("{gib} GiB")))
            .with(Setting::Image, [image])
            .with(Setting::Kernel, kernel)
            .with(Setting::Initramfs, initramfs)
            .with(Setting::NoSeed, flag(*no_seed))
            .with(Setting::Screen, flag(*screen))
            .with(Setting::Usb, usb)
            .with(Setting::Smbios, smbios)
            .with(Setting::Limit, limits.iter().flat_map(describe_limits))
            .with(Setting::Cmdline, cmdline)
            .with(Setting::Node, node)
            .with(Setting::OnNoHost, [format!("{on_no_host:?}").to_lowercase()])
            .with(Setting::Failover, flag(*availability == Some(Availability::Failover)))
            .with(Setting::Copies, flag(*copies > Some(1)))
            .with(Setting::DiskLoss, [disk_loss.as_str()])
            .with(Setting::RestartPolicy, [restart_policy.unwrap_or_default().as_str()])
            .with(Setting::StartOrder, [start_order])
            .with(Setting::StartDelay, [format!("{start_delay_s}s")])
            .with(Setting::Readiness, readiness)
            .with(Setting::Zone, availability_zone)
            .with(Setting::NodeSelector, node_selector)
            .with(Setting::Toleration, tolerations)
            .with(Setting::Group, group)
            .with(Setting::DifferentHost, different_host)
            .with(Setting::SameHost, same_host)
            .with(Setting::Near, near)
            .with(Setting::Priority, [priority.unwrap_or_default()])
            .with(Setting::Preemptible, flag(*preemptible))
            .with(Setting::Volume, volumes)
            .with(Setting::PublishedPort, publish)
            .with(Setting::SshKey, ssh_keys)
            .with(Setting::UserData, user_data)
            .with(Setting::Password, password_hash)
            .with(Setting::Description, unless_empty(description))
            .with(Setting::Tag, tags)
            .with(Setting::Metadata, pairs(metadata))
            .with(Setting::Protection, flag(*protected))
            .with_interfaces(networks.as_deref().unwrap_or_default())
    }

    fn with_interfaces(self, ports: &[PortRequest]) -> Self {
        let [mut networks, mut macs, mut addresses, mut extras, mut groups, mut limits]: [Vec<String>; 6] =
            Default::default();
        for port in ports {
            let PortRequest {
                network,
                ip,
                mac,
                security_groups,
                ingress_bits_per_s,
                egress_bits_per_s,
                extra_addresses,
            } = port;
            networks.push(network.clone());
            macs.extend(mac.clone());
            addresses.extend(ip.clone());
            extras.extend(extra_addresses.iter().flatten().cloned());
            groups.extend(
                security_groups.iter().flatten().map(|group| format!("{group} on network {network}")),
            );
            for (direction, limit) in [("ingress", ingress_bits_per_s), ("egress", egress_bits_per_s)] {
                limits
                    .extend(limit.map(|limit| format!("{limit} bit/s for {direction} on network {network}")));
            }
        }
        self.with(Setting::Network, networks)
            .with(Setting::Mac, macs)
            .with(Setting::Address, addresses)
            .with(Setting::ExtraAddress, extras)
            .with(Setting::SecurityGroup, groups)
            .with(Setting::BandwidthLimit, limits)
    }

    fn with_schedule(self, schedule: Option<SetSnapshotSchedule>) -> Self {
        let describe = |SetSnapshotSchedule { every_s, keep, max_pause_s }| {
            let max_pause_s = max_pause_s.unwrap_or(holm_model::disk_snapshot::DEFAULT_MAX_PAUSE_S);
            format!("--every {every_s}s --keep {keep} --max-pause {max_pause_s}s")
        };
        self.with(Setting::SnapshotSchedule, schedule.map(describe))
    }

    #[must_use]
    pub fn with_extra_specs(self, extra_specs: &BTreeMap<String, String>) -> Self {
        self.with(Setting::ExtraSpec, pairs(extra_specs))
    }

    /// Adds a setting that is known from another record.
    #[must_use]
    pub fn with(self, setting: Setting, values: impl IntoIterator<Item = impl ToString>) -> Self {
        self.with_values(setting, values.into_iter().map(|value| value.to_string()).collect())
    }

    fn with_values(mut self, setting: Setting, mut values: Vec<String>) -> Self {
        if !setting.is_ordered() {
            values.sort();
        }
        self.0.insert(setting, values);
        self
    }

    /// The known settings that have no value.
    pub fn unset(&self) -> Vec<Setting> {
        self.0.iter().filter(|(_, values)| values.is_empty()).map(|(setting, _)| *setting).collect()
    }

    /// The settings that both sides know and that differ, in the order of [`Setting`].
    pub fn differences(&self, after: &Self) -> Vec<Difference> {
        let compare = |(setting, before): (&Setting, &Vec<String>)| {
            let after = after.0.get(setting).filter(|after| *after != before)?;
            Some(Difference { setting: *setting, before: before.clone(), after: after.clone() })
        };
        self.0.iter().filter_map(compare).collect()
    }
}

/// Each limit that is set, such as `500 disk operations per second`.
pub fn describe_limits(limits: &GuestLimits) -> Vec<String> {
    let GuestLimits { disk_bytes_per_s, disk_iops, no_nested } = *limits;
    let bandwidth = disk_bytes_per_s.map(|rate| format!("{}/s of disk bandwidth", crate::text::bytes(rate)));
    let operations = disk_iops.map(|rate| format!("{rate} disk operations per second"));
    bandwidth
        .into_iter()
        .chain(operations)
        .chain(no_nested.then(|| "no nested virtualisation".to_owned()))
        .collect()
}

fn pairs(map: &BTreeMap<String, String>) -> impl Iterator<Item = String> {
    map.iter().map(|(key, value)| format!("{key}={value}"))
}
