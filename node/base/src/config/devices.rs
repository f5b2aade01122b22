//! The sections of `holmd.toml` that dedicate CPUs and PCI devices to single VMs.

use std::collections::BTreeSet;
use std::fmt;

use serde::{Deserialize, Serialize};

/// Linux supports no higher CPU numbers.
const CPUS_MAX: u32 = 8192;

/// Settings for the CPUs of the host.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct CpuConfig {
    /// CPUs for VMs with `hw:cpu_policy=dedicated`, such as `4-15,20`; the other VMs share the rest.
    pub dedicated: String,
}

impl CpuConfig {
    pub(super) fn is_empty(&self) -> bool {
        self.dedicated.is_empty()
    }

    /// Numbers of the dedicated CPUs; none if the text cannot be read.
    pub fn dedicated_cpus(&self) -> Option<BTreeSet<u32>> {
        if self.dedicated.is_empty() {
            return Some(BTreeSet::new());
        }
        let small = |number: &str| number.parse::<u32>().is_ok_and(|number| number < CPUS_MAX);
        let readable = self.dedicated.split([',', '-']).all(small);
        readable.then(|| holm_vmm::host::cpu_list(&self.dedicated)).flatten()
    }
}

/// PCI devices under one name. A device must match all given fields.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PciConfig {
    /// Name by which VMs ask for a device: `pci_passthrough:alias=gpu:1`.
    pub alias: String,
    /// Vendor id of four hexadecimal digits, as `lspci -n` shows it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub vendor: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub product: Option<String>,
    /// PCI address as `lspci -D` shows it, or its beginning and a `*`: `0000:65:*`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub address: Option<String>,
}

impl PciConfig {
    /// Whether the entry matches this device.
    pub fn matches(&self, address: &str, vendor: &str, product: &str) -> bool {
        let is = |wanted: &Option<String>, found: &str| {
            wanted.as_ref().is_none_or(|wanted| wanted.eq_ignore_ascii_case(found))
        };
        let address = self.address.as_ref().is_none_or(|wanted| match wanted.strip_suffix('*') {
            Some(beginning) => {
                address.get(..beginning.len()).is_some_and(|found| found.eq_ignore_ascii_case(beginning))
            }
            None => wanted.eq_ignore_ascii_case(address),
        });
        address && is(&self.vendor, vendor) && is(&self.product, product)
    }

    pub(super) fn check(&self) -> Result<(), String> {
        let hex = |text: &Option<String>| {
            text.as_ref().is_none_or(|text| text.len() == 4 && text.bytes().all(|b| b.is_ascii_hexdigit()))
        };
        if self.alias.is_empty() || self.alias.contains([',', ':', ' ']) {
            return Err(format!("has the invalid alias {:?}. Use letters, digits, `-` and `_`", self.alias));
        }
        if !hex(&self.vendor) || !hex(&self.product) {
            return Err(format!(
                "has an invalid `vendor` or `product` for the alias `{}`. Use four hexadecimal digits, for example 10de",
                self.alias
            ));
        }
        if self.vendor.is_none() && self.product.is_none() && self.address.is_none() {
            return Err(format!(
                "matches every device for the alias `{}`. Set `vendor`, `product` or `address`",
                self.alias
            ));
        }
        Ok(())
    }
}

impl fmt::Display for PciConfig {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let given = [("vendor", &self.vendor), ("product", &self.product), ("address", &self.address)];
        let given: Vec<String> =
            given.iter().filter_map(|(name, value)| Some(format!("{name} {}", value.as_ref()?))).collect();
        write!(f, "`[[pci]] alias = {:?}` ({})", self.alias, given.join(", "))
    }
}
