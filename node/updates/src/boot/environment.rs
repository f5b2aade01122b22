//! Holm's environment block for GRUB.

use std::fs::File;
use std::io::Write;

use crate::error::{Error, failed};
use crate::host::Host;

const FILE: &str = "boot/grub/holm.env";
const SIZE: usize = 1024;

pub struct Environment {
    pub kernel: String,
    /// The path of that kernel's entry in the menu.
    pub entry: String,
    pub is_armed: bool,
}

impl Environment {
    pub fn read(host: &Host) -> Result<Self, Error> {
        let text = host.read(FILE)?;
        let value = |key| text.lines().find_map(|line| line.strip_prefix(key)).unwrap_or_default().to_owned();
        Ok(Self {
            kernel: value("holm_kernel="),
            entry: value("holm_default="),
            is_armed: !value("holm_trial=").is_empty(),
        })
    }

    /// GRUB replays no journal, and could miss a rename after a power cut. An existing file is therefore overwritten in place, where
    /// only its first sector changes.
    pub fn write(&self, host: &Host) -> Result<(), Error> {
        let (Self { kernel, entry, .. }, trial) = (self, if self.is_armed { "1" } else { "" });
        let text = format!(
            "# GRUB Environment Block\nholm_kernel={kernel}\nholm_default={entry}\nholm_trial={trial}\n"
        );
        let (text, path) = (format!("{text:#<SIZE$}"), host.path(FILE));
        if !path.exists() {
            return host.write(FILE, &text, 0o600);
        }
        let file = File::options().write(true).open(&path);
        file.and_then(|mut file| file.write_all(text.as_bytes()).and_then(|()| file.sync_all()))
            .map_err(failed("write", &path))
    }
}
