//! The USB devices, the SMBIOS identity and the limits of a VM, as `holm vm create` and `holm vm set` take them.

use clap::Args;
use holm_api::vm::{DISK_BYTES_PER_S, DISK_IOPS, GuestLimits, Smbios};

use super::value;

#[derive(Debug, Args)]
pub struct Hardware {
    /// Give the VM this device from `holm usb create`. Can be repeated. A VM without a screen gets its first one at its
    /// next start.
    #[arg(long, value_name = "DEVICE", value_delimiter = ',')]
    pub usb: Vec<String>,
    /// Set a part of the identity that the guest reads from its next start, for example for a licence. Can be repeated.
    ///
    /// The keys are uuid, serial, manufacturer, product, version, family and sku. `KEY=` removes one, and `none` removes all.
    #[arg(long, value_name = "KEY=VALUE", value_parser = identity_change)]
    pub smbios: Vec<IdentityChange>,
    /// Limit the reads and writes on all its disks together from its next start, for example to 50M per second. `none`
    /// removes the limit.
    #[arg(long, value_name = "RATE", value_parser = bandwidth)]
    pub disk_bandwidth: Option<Limit>,
    /// Limit the operations per second on all its disks together from its next start. `none` removes the limit.
    #[arg(long, value_name = "NUMBER", value_parser = operations)]
    pub disk_iops: Option<Limit>,
    /// Whether the guest may run VMs of its own from its next start, if its host allows that. The default is on.
    #[arg(long, value_name = "on|off", value_parser = clap::builder::BoolishValueParser::new(), hide_possible_values = true)]
    pub nested: Option<bool>,
}

/// A rate, or None for `none`.
#[derive(Clone, Copy, Debug)]
pub struct Limit(Option<u64>);

#[derive(Clone, Debug)]
pub enum IdentityChange {
    Clear,
    Set(&'static str, String),
}

impl Hardware {
    /// `identity` with the typed changes.
    pub fn changed(&self, mut identity: Smbios) -> Smbios {
        for change in &self.smbios {
            match change {
                IdentityChange::Clear => identity = Smbios::default(),
                IdentityChange::Set(key, value) => {
                    let place = identity.value_mut(key).expect("the parser accepts only known keys");
                    *place = Some(value.clone()).filter(|value| !value.is_empty());
                }
            }
        }
        identity
    }

    pub fn has_limits(&self) -> bool {
        self.disk_bandwidth.is_some() || self.disk_iops.is_some() || self.nested.is_some()
    }

    /// `limits` with the typed changes.
    pub fn limits(&self, limits: GuestLimits) -> GuestLimits {
        GuestLimits {
            disk_bytes_per_s: self.disk_bandwidth.map_or(limits.disk_bytes_per_s, |it| it.0),
            disk_iops: self.disk_iops.map_or(limits.disk_iops, |it| it.0),
            no_nested: self.nested.map_or(limits.no_nested, |is_on| !is_on),
        }
    }
}

fn bandwidth(text: &str) -> Result<Limit, String> {
    match (text != "none")
        .then(|| value::bytes_per_s(text))
        .transpose()
        .map_err(|error| format!("{error}. `none` removes the limit"))?
    {
        Some(rate) if !DISK_BYTES_PER_S.contains(&rate) => {
            Err("must be between 1M and 1T per second, or `none`".to_owned())
        }
        rate => Ok(Limit(rate)),
    }
}

fn operations(text: &str) -> Result<Limit, String> {
    let number = (text != "none").then(|| value::between(*DISK_IOPS.start(), *DISK_IOPS.end())(text));
    number.transpose().map(Limit).map_err(|error| format!("{error}, or `none`"))
}

fn identity_change(text: &str) -> Result<IdentityChange, String> {
    if text == "none" {
        return Ok(IdentityChange::Clear);
    }
    let known = |(key, value): (&str, &str)| {
        Some((Smbios::KEYS.into_iter().find(|it| *it == key)?, value.to_owned()))
    };
    match text.split_once('=').and_then(known) {
        // A value can contain commas, as in `Dell, Inc.`, so they do not separate keys.
        Some((_, value)) if Smbios::KEYS.iter().any(|key| value.contains(&format!(",{key}="))) => {
            Err("repeat --smbios for each key".to_owned())
        }
        Some((key, value)) => Ok(IdentityChange::Set(key, value)),
        None => Err(format!("write KEY=VALUE, with one of the keys {}", Smbios::KEYS.join(", "))),
    }
}
