//! Names the images and volumes of an archive, and describes its VM in properties and warnings.

use std::collections::BTreeMap;

use holm_api::image::{
    OVA_DISK_GIB, OVA_DISKS, OVA_MEMORY_MIB, OVA_NO_SEED, OVA_SMBIOS, OVA_START_ORDER, OVA_VCPUS,
    OVA_VOLUMES, VMA_INTERFACES, VMA_NAME,
};
use holm_model::image::OS_TYPE;
use holm_vmm::disk_image::{Appliance, Interface, Role, Volume};

pub struct Layout {
    /// `NAME`, then `NAME-disk2` and so on for disks, and `NAME-cd1` and so on for CDs.
    images: Vec<(String, Role)>,
    /// The items of the property [`OVA_VOLUMES`].
    volumes: Vec<String>,
}

impl Layout {
    pub fn new(name: &str, appliance: &Appliance) -> Self {
        let (mut disks, mut cds, mut empty) = (1, 0, 0);
        let next = |count: &mut u32| {
            *count += 1;
            *count
        };
        let further = appliance.disks.iter().skip(1).map(|disk| match disk.role {
            Role::Cd => (format!("{name:.58}-cd{}", next(&mut cds)), disk.role),
            Role::Disk | Role::Detached => (format!("{name}-disk{}", next(&mut disks)), disk.role),
        });
        let images: Vec<_> = [(name.to_owned(), Role::Disk)].into_iter().chain(further).collect();
        let volumes = appliance.volumes.iter().map(|volume| match volume {
            Volume::Image(at) => images[*at].0.clone(),
            Volume::Empty { size_gib } => format!("{name:.55}-empty{}={size_gib}", next(&mut empty)),
        });
        Self { volumes: volumes.collect(), images }
    }

    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.images.iter().map(|(name, _)| name.as_str())
    }

    pub fn volume_names(&self) -> impl Iterator<Item = &str> {
        self.volumes.iter().filter_map(|item| item.split('=').next())
    }

    pub fn leave_out(&mut self, image: &str) {
        self.images.retain(|(name, _)| name != image);
        self.volumes.retain(|name| name != image);
    }

    pub fn properties(&self, appliance: &Appliance) -> BTreeMap<String, String> {
        let (machine, further) = (&appliance.machine, Vec::from_iter(self.names().skip(1)));
        let interface = |Interface { network, mac }: &Interface| {
            mac.map_or(network.clone(), |mac| format!("{network}={mac}"))
        };
        let interfaces =
            machine.interfaces.as_ref().map(|all| all.iter().map(interface).collect::<Vec<_>>().join(","));
        let described = [
            (OVA_DISKS, (!further.is_empty()).then(|| further.join(","))),
            (OVA_VOLUMES, (self.volumes != further).then(|| self.volumes.join(","))),
            (OVA_DISK_GIB, appliance.empty_root_gib.map(|gib| gib.to_string())),
            (VMA_NAME, machine.name.clone()),
            (VMA_INTERFACES, interfaces),
            (OS_TYPE, machine.is_windows.then(|| "windows".to_owned())),
            ("hw_architecture", machine.architecture.clone()),
            (OVA_VCPUS, machine.vcpus.map(|vcpus| vcpus.to_string())),
            (OVA_MEMORY_MIB, machine.memory_mib.map(|mib| mib.to_string())),
            (OVA_START_ORDER, machine.start_order.map(|order| order.to_string())),
            (OVA_NO_SEED, Some((!machine.expects_seed).to_string())),
        ];
        let identity =
            machine.identity.pairs().map(|(key, value)| (format!("{OVA_SMBIOS}{key}"), value.to_owned()));
        described
            .into_iter()
            .filter_map(|(key, value)| Some((key.to_owned(), value?)))
            .chain(identity)
            .collect()
    }

    pub fn warnings(&self, appliance: &Appliance) -> Vec<String> {
        let (archive, mut warnings) = (appliance.kind, appliance.machine.warnings());
        let named = |is_wanted: fn(Role) -> bool| {
            let further = self.images.iter().skip(1).filter(|(_, role)| is_wanted(*role));
            further.map(|(name, _)| format!("`{name}`")).collect::<Vec<_>>()
        };
        let (disks, cds, detached) =
            (named(|it| it != Role::Cd), named(|it| it == Role::Cd), named(|it| it == Role::Detached));
        if !disks.is_empty() {
            let (count, first, others) = (disks.len() + 1, &self.images[0].0, disks.join(", "));
            warnings.push(format!(
            "the {archive} has {count} disks. Image `{first}` is only the first one, and the others are the images {others}"
        ));
        }
        if !detached.is_empty() {
            warnings.push(format!(
                "the VM in the {archive} does not use these disks, so it does not get them: {}",
                detached.join(", ")
            ));
        }
        if !cds.is_empty() {
            warnings.push(format!(
                "VMs have no CD drive, so the guest gets these ISOs as further disks: {}",
                cds.join(", ")
            ));
        }
        warnings
    }
}
