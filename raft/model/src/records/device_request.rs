//! The CPUs and PCI devices that a VM asks to hold for itself, in Nova's words: `hw:cpu_policy=dedicated` and
//! `pci_passthrough:alias=NAME:COUNT[,…]`.

use std::collections::BTreeMap;

use crate::records::vm::VmSpec;
use crate::values::codes;
use crate::values::reply::Refusal;
use crate::values::resources::{PCPU, ResourceClass};

/// Extra spec for dedicated CPUs: `dedicated`, or `shared`, which is the default.
pub const CPU_POLICY: &str = "hw:cpu_policy";
/// Extra spec for CPUs of one NUMA node (`1`); higher numbers are not supported.
pub const NUMA_NODES: &str = "hw:numa_nodes";
/// Extra spec for PCI devices by alias.
pub const PCI_ALIAS: &str = "pci_passthrough:alias";
/// Dedicated CPUs and PCI devices that a VM asks for.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Wanted {
    /// Number of dedicated CPUs; 0 if the VM shares CPUs.
    pub cpus: u32,
    /// Whether all CPUs must be of one NUMA node; otherwise they are where possible.
    pub one_numa_node: bool,
    /// Number of devices by alias.
    pub devices: BTreeMap<String, u32>,
}

impl Wanted {
    /// Reads the request from a VM's extra specs.
    ///
    /// # Errors
    /// The extra spec that cannot be read, and how to write it; a VM with such a spec fits nowhere.
    pub fn of(spec: &VmSpec) -> Result<Self, Refusal> {
        Self::read(&spec.extra_specs, spec.size.vcpus)
    }

    /// Reads the request from a flavor's extra specs. Unlike [`Wanted::of`], it refuses specs without an effect.
    ///
    /// # Errors
    /// The extra spec, and how to write it.
    pub fn of_flavor(extra_specs: &BTreeMap<String, String>, vcpus: u32) -> Result<Self, Refusal> {
        let wanted = Self::read(extra_specs, vcpus)?;
        if wanted.one_numa_node && wanted.cpus == 0 {
            return Err(codes::numa_without_dedicated_cpus());
        }
        Ok(wanted)
    }

    fn read(extra_specs: &BTreeMap<String, String>, vcpus: u32) -> Result<Self, Refusal> {
        let asked = |key: &str| extra_specs.get(key).map(|value| value.trim());
        let cpus = match asked(CPU_POLICY) {
            None | Some("shared") => 0,
            Some("dedicated") => vcpus,
            Some(other) => {
                return Err(codes::invalid_cpu_policy(&other));
            }
        };
        let one_numa_node = match asked(NUMA_NODES) {
            None => false,
            Some("1") => true,
            Some(other) => return Err(codes::invalid_numa_nodes(&other)),
        };
        let mut devices = BTreeMap::new();
        for request in asked(PCI_ALIAS).into_iter().flat_map(|value| value.split(',')) {
            let (alias, count) = request.split_once(':').unwrap_or((request, "1"));
            let count = count.trim().parse::<u32>().ok().filter(|count| *count > 0);
            let (Some(count), false) = (count, alias.trim().is_empty()) else {
                return Err(codes::invalid_pci_request(&request));
            };
            let sum: &mut u32 = devices.entry(alias.trim().to_owned()).or_default();
            *sum = sum
                .checked_add(count)
                .ok_or_else(|| codes::too_many_pci_devices(&u32::MAX, &alias.trim()))?;
        }
        Ok(Self { cpus, one_numa_node, devices })
    }

    pub fn is_empty(&self) -> bool {
        self.cpus == 0 && self.devices.is_empty()
    }
}

/// Whether a spec asks for dedicated CPUs or PCI devices, readable or not.
pub fn asks(spec: &VmSpec) -> bool {
    let keys = [CPU_POLICY, NUMA_NODES, PCI_ALIAS];
    !spec.extra_specs.is_empty() && keys.iter().any(|key| spec.extra_specs.contains_key(*key))
}

/// The resource class in which a VM's vCPUs are counted on its host.
pub fn cpu_class(spec: &VmSpec) -> ResourceClass {
    match spec.extra_specs.get(CPU_POLICY).map(|value| value.trim()) {
        Some("dedicated") => ResourceClass::Custom(PCPU.to_owned()),
        _ => ResourceClass::Vcpu,
    }
}
