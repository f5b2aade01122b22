//! The identity that a guest reads from its SMBIOS tables.

use serde::{Deserialize, Serialize};

use crate::values::reply::Reason;
use crate::values::{codes, limits};

/// Some guests read no more than this.
pub const TEXT_BYTES_MAX: usize = 64;

/// The values that a guest reads from its SMBIOS tables, for example to check a licence. Each text has at most 64 bytes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(utoipa::ToSchema))]
#[serde(default, deny_unknown_fields)]
pub struct Smbios {
    /// The default is the VM's id.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub uuid: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub serial: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub manufacturer: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub product: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub version: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub family: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub sku: Option<String>,
}

impl Smbios {
    pub const KEYS: [&str; 7] = ["uuid", "serial", "manufacturer", "product", "version", "family", "sku"];

    /// The keys that are set, with their values.
    pub fn pairs(&self) -> impl Iterator<Item = (&'static str, &str)> {
        let Self { uuid, serial, manufacturer, product, version, family, sku } = self;
        let values = [uuid, serial, manufacturer, product, version, family, sku];
        Self::KEYS.into_iter().zip(values).filter_map(|(key, value)| Some((key, value.as_deref()?)))
    }

    /// None for an unknown key.
    pub fn value_mut(&mut self, key: &str) -> Option<&mut Option<String>> {
        let Self { uuid, serial, manufacturer, product, version, family, sku } = self;
        let values = [uuid, serial, manufacturer, product, version, family, sku];
        Self::KEYS.into_iter().zip(values).find_map(|(known, value)| (known == key).then_some(value))
    }

    /// The identity as it is stored, without empty texts and with the usual form of its UUID. None if nothing is set.
    ///
    /// # Errors
    /// [`Reason::Invalid`] for a field such as `smbios.uuid`.
    pub fn checked(&self) -> Result<Option<Self>, Reason> {
        let mut checked = Self::default();
        for (key, value) in self.pairs().filter(|(_, value)| !value.is_empty()) {
            limits::text(&format!("smbios.{key}"), value, TEXT_BYTES_MAX)?;
            *checked.value_mut(key).expect("the key is from `pairs`") = Some(value.to_owned());
        }
        if let Some(text) = &mut checked.uuid {
            let invalid = |_| Reason::Invalid {
                field: "smbios.uuid".to_owned(),
                message: codes::smbios_uuid_invalid(),
            };
            *text = uuid::Uuid::parse_str(text).map_err(invalid)?.to_string();
        }
        Ok(Some(checked).filter(|it| *it != Self::default()))
    }
}

impl std::fmt::Display for Smbios {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&Vec::from_iter(self.pairs().map(|(key, value)| format!("{key}={value}"))).join(", "))
    }
}
