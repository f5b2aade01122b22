//! The guest's SMBIOS identity, under the names of Cloud Hypervisor.

use holm_model::smbios::Smbios;
use holm_model::vm::GuestProfile;
use serde::{Deserialize, Serialize};

use crate::hypervisor::StartSpec;

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Platform {
    #[serde(skip_serializing_if = "Option::is_none")]
    system_uuid: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    system_serial_number: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    system_manufacturer: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    system_product_name: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    system_version: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    system_family: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    system_sku_number: Option<String>,
}

impl Platform {
    /// A guest with the original profile has no UUID unless a user sets one.
    pub fn of(spec: &StartSpec) -> Option<Self> {
        let own_uuid = (spec.profile == GuestProfile::Current).then(|| spec.vm.to_string());
        let identity = spec
            .extras
            .smbios
            .as_deref()
            .cloned()
            .or_else(|| own_uuid.as_ref().map(|_| Smbios::default()))?;
        let Smbios { uuid, serial, manufacturer, product, version, family, sku } = identity;
        Some(Self {
            system_uuid: uuid.or(own_uuid),
            system_serial_number: serial,
            system_manufacturer: manufacturer,
            system_product_name: product,
            system_version: version,
            system_family: family,
            system_sku_number: sku,
        })
    }
}
