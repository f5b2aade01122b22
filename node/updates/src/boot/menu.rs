//! The entries that `update-grub` has generated for the kernels.

use crate::error::Error;
use crate::host::Host;

pub const FILE: &str = "boot/grub/grub.cfg";

pub struct Menu(String);

pub struct Entry<'a> {
    /// The value for GRUB's variable `default`.
    pub path: String,
    commands: Vec<&'a str>,
}

impl Menu {
    pub fn read(host: &Host) -> Result<Self, Error> {
        host.read(FILE).map(Self)
    }

    pub fn has_hook(&self) -> bool {
        self.0.contains("holm.env")
    }

    pub fn entry(&self, kernel: &str) -> Result<Entry<'_>, Error> {
        let (wanted, mut submenu, mut lines) = (format!("gnulinux-{kernel}-advanced-"), None, self.0.lines());
        while let Some(line) = lines.next() {
            let id = line.split_once("$menuentry_id_option '").and_then(|(_, rest)| rest.split('\'').next());
            if line.starts_with("submenu ") || line == "}" {
                submenu = id;
            } else if let Some(id) = id.filter(|id| id.starts_with(&wanted)) {
                let path = submenu.map_or(id.to_owned(), |submenu| format!("{submenu}>{id}"));
                return Ok(Entry {
                    path,
                    commands: lines.map(str::trim).take_while(|it| *it != "}").collect(),
                });
            }
        }
        Err(Error::BootLoader(format!("/{FILE} has no entry for kernel {kernel}")))
    }
}

impl Entry<'_> {
    /// If the kernel cannot be loaded, GRUB reboots instead of waiting at its menu.
    pub fn for_trial(&self, parameters: &str) -> String {
        let lines = self.commands.iter().map(|line| match line.split_whitespace().next() {
            Some("linux" | "linuxefi") => format!("{line} {parameters}\n"),
            Some("savedefault" | "recordfail") => String::new(),
            _ => format!("{line}\n"),
        });
        format!(
            "menuentry 'Kernel on trial' --unrestricted --id holm-trial {{\n{}boot\nreboot\n}}\n",
            String::from_iter(lines)
        )
    }
}
