//! Demands of a script on the emulated host, in a comment of its own: `# needs: systemd real-time`.

use std::fs;
use std::path::Path;

use anyhow::{Context, bail};

const MARK: &str = "# needs: ";

/// Each demand is off unless the script names it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Needs {
    /// `systemd`: runs as the first process there, and starts the script at each boot, of which there may be several.
    pub systemd: bool,
    /// `linux-6.1`: boots the kernel of Debian 12.
    pub old_kernel: bool,
    /// `real-time`: the machine's clock is as fast as ours. Guests that boot slowly run into time-outs with it.
    pub real_time: bool,
    /// `two-hosts`: the script runs on a witness that is connected to two hosts. `systemd` then applies to those hosts.
    pub two_hosts: bool,
    /// `busybox`: `/images` holds the small guest of `busybox.sh` instead of Debian's cloud image.
    pub busybox: bool,
    /// `installed`: `/images` holds the disks and the installer of `installed.sh` instead.
    pub installed: bool,
    /// `cds`: `/images` holds the CDs and guests of `cds.sh` instead, and the host has the option ROM for screens.
    pub cds: bool,
    /// `fio`: `/images` holds the guest and the programs of `fio.sh` instead.
    pub fio: bool,
    /// `browser`: a single host can have its web page tested in Chromium.
    pub browser: bool,
    /// `unequal-cpus`: of two hosts, the first has 39 physical address bits and the second 46.
    pub unequal_cpus: bool,
    /// `failing-nvme`: a single host also has an empty NVMe disk that reports degraded reliability.
    pub failing_nvme: bool,
    /// `usb`: a single host has a USB controller, and access to its own QEMU monitor.
    pub usb: bool,
    /// `spare`: two hosts get a third one beside them.
    pub spare: bool,
    /// `releases`: `/lab/releases` holds the signed archives of `releases.sh`.
    pub releases: bool,
    /// `uefi`: two hosts boot from the disk of `uefi.sh`, have a watchdog, and get their packages from the witness.
    pub uefi: bool,
    /// `stick`: the script runs in namespaces on this machine, and starts empty machines with the functions of `stick.sh`.
    pub stick: bool,
}

impl Needs {
    /// Reads the comments of the script in a file.
    ///
    /// # Errors
    /// When the script cannot be read, or names an unknown demand.
    pub fn read(script: &Path) -> anyhow::Result<Self> {
        let text = fs::read(script).with_context(|| format!("cannot read {}", script.display()))?;
        Self::of(&String::from_utf8_lossy(&text))
    }

    fn of(script: &str) -> anyhow::Result<Self> {
        let mut needs = Self::default();
        for word in script.lines().filter_map(|line| line.strip_prefix(MARK)).flat_map(str::split_whitespace)
        {
            match word {
                "systemd" => needs.systemd = true,
                "linux-6.1" => needs.old_kernel = true,
                "real-time" => needs.real_time = true,
                "two-hosts" => needs.two_hosts = true,
                "busybox" => needs.busybox = true,
                "installed" => needs.installed = true,
                "cds" => needs.cds = true,
                "fio" => needs.fio = true,
                "browser" => needs.browser = true,
                "unequal-cpus" => needs.unequal_cpus = true,
                "failing-nvme" => needs.failing_nvme = true,
                "usb" => needs.usb = true,
                "spare" => needs.spare = true,
                "releases" => needs.releases = true,
                "uefi" => needs.uefi = true,
                "stick" => needs.stick = true,
                _ => bail!(
                    "the script needs `{word}`, which the lab does not provide. Use `systemd`, `linux-6.1`, \
                     `real-time`, `two-hosts`, `spare`, `releases`, `unequal-cpus`, `failing-nvme`, \
                     `usb`, `uefi`, `stick`, `browser`, `cds`, `fio`, `installed` or `busybox`"
                ),
            }
        }
        Ok(needs)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn script_names_its_needs_in_a_comment() {
        assert_eq!(Needs::of("#!/bin/bash\n# Shows much.\necho").expect("no needs"), Needs::default());
        let needs = Needs::of("#!/bin/bash\n# needs: systemd real-time\n").expect("two needs");
        assert_eq!(needs, Needs { systemd: true, real_time: true, ..Needs::default() });
        let error = Needs::of("# needs: windows\n").expect_err("there is none").to_string();
        assert!(error.contains("`windows`, which the lab does not provide"), "{error}");
    }
}
