//! The USB devices and the SMBIOS identity of a VM, as `holm vm create` and `holm vm set` take them.

use clap::Args;
use holm_api::vm::Smbios;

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
}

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
