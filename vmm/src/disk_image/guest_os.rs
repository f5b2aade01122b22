//! Finds the distribution on a disk, and the user that its cloud-init makes: read from the disk if its root file system
//! is ext4, else guessed from the image's name.

use std::fs::File;
use std::path::Path as HostPath;

use ext4_view::{Ext4, Ext4Error, Ext4Read};
use serde::Deserialize;

use super::Refusal;
use super::part::Part;
use super::partition::partitions;

/// Longest configuration file that is read; real ones are shorter.
const MAX_FILE_BYTES: u64 = 1 << 20;
const CLOUD_CFG: &str = "/etc/cloud/cloud.cfg";
const CLOUD_CFG_DIR: &str = "/etc/cloud/cloud.cfg.d";

/// The user that the official cloud image of each distribution makes, by the distribution's `ID`.
const USERS: [(&str, &str); 14] = [
    ("debian", "debian"),
    ("ubuntu", "ubuntu"),
    ("fedora", "fedora"),
    ("almalinux", "almalinux"),
    ("rocky", "rocky"),
    ("centos", "cloud-user"),
    ("rhel", "cloud-user"),
    ("opensuse", "opensuse"),
    ("alpine", "alpine"),
    ("arch", "arch"),
    ("gentoo", "gentoo"),
    ("freebsd", "freebsd"),
    ("amzn", "ec2-user"),
    ("ol", "cloud-user"),
];

/// The operating system that was found on a disk.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct GuestOs {
    /// `ID` in the distribution's `os-release`, as in `debian`.
    pub distribution: Option<String>,
    /// The user that cloud-init gives the ssh keys to.
    pub admin_user: Option<String>,
}

/// Looks into the raw disk at `disk`; `names` are those of the file and of the image. Finds nothing rather
/// than failing.
pub fn guest_os(disk: &HostPath, names: &[&str]) -> GuestOs {
    let mut found = inspect(disk).unwrap_or_default();
    if found.distribution.is_none() {
        let names: Vec<String> = names.iter().map(|name| name.to_lowercase()).collect();
        let is_named = |id: &str| names.iter().any(|name| has_word(name, id));
        found.distribution = USERS.iter().map(|(id, _)| *id).find(|id| is_named(id)).map(str::to_owned);
    }
    if found.admin_user.is_none() {
        let id = found.distribution.as_deref().unwrap_or_default();
        // `opensuse-leap`, `opensuse-tumbleweed`
        let id = id.split('-').next().unwrap_or_default();
        found.admin_user = USERS.iter().find(|(known, _)| *known == id).map(|(_, user)| (*user).to_owned());
    }
    found
}

/// Whether `name` has `word` between other things than letters: `Fedora-Cloud-Base-43`, not `solaris` for `ol`.
fn has_word(name: &str, word: &str) -> bool {
    name.split(|c: char| !c.is_ascii_alphabetic()).any(|part| part == word)
}

fn inspect(disk: &HostPath) -> Result<GuestOs, Refusal> {
    let file = File::open(disk).map_err(Refusal::io("cannot open the disk"))?;
    let disk = Part::whole(file).map_err(Refusal::io("cannot read the size of the disk"))?;
    let systems =
        partitions(&disk)?.into_iter().filter_map(|partition| Ext4::load(Box::new(Volume(partition))).ok());
    let mut systems =
        systems.map(|files| GuestOs { distribution: distribution(&files), admin_user: admin_user(&files) });
    Ok(systems.find(|system| *system != GuestOs::default()).unwrap_or_default())
}

pub(super) struct Volume(pub Part);

impl Ext4Read for Volume {
    fn read(
        &mut self,
        start: u64,
        bytes: &mut [u8],
    ) -> Result<(), Box<dyn std::error::Error + Send + Sync + 'static>> {
        Ok(self.0.read(super::Format::Raw, bytes, start)?)
    }
}

pub(super) fn read(files: &Ext4, path: &str) -> Option<String> {
    let small = files.metadata(path).is_ok_and(|meta| meta.len() <= MAX_FILE_BYTES);
    small.then(|| files.read_to_string(path).ok()).flatten()
}

fn distribution(files: &Ext4) -> Option<String> {
    let text = read(files, "/etc/os-release").or_else(|| read(files, "/usr/lib/os-release"))?;
    let id = text.lines().find_map(|line| line.strip_prefix("ID="))?;
    let id = id.trim().trim_matches(['"', '\'']);
    is_plain(id).then(|| id.to_owned())
}

/// The default user in the configuration of cloud-init; a later file wins, as in cloud-init itself.
fn admin_user(files: &Ext4) -> Option<String> {
    let more = names(files).unwrap_or_default().into_iter().map(|name| format!("{CLOUD_CFG_DIR}/{name}"));
    let texts = std::iter::once(CLOUD_CFG.to_owned()).chain(more).filter_map(|path| read(files, &path));
    texts.filter_map(|text| default_user(&text)).next_back()
}

fn names(files: &Ext4) -> Result<Vec<String>, Ext4Error> {
    let mut names = Vec::new();
    for entry in files.read_dir(CLOUD_CFG_DIR)? {
        let entry = entry?;
        names
            .extend(entry.file_name().as_str().ok().filter(|name| name.ends_with(".cfg")).map(str::to_owned));
    }
    names.sort();
    Ok(names)
}

fn default_user(text: &str) -> Option<String> {
    #[derive(Deserialize)]
    struct CloudConfig {
        system_info: Option<SystemInfo>,
    }
    #[derive(Deserialize)]
    struct SystemInfo {
        default_user: Option<DefaultUser>,
    }
    #[derive(Deserialize)]
    struct DefaultUser {
        name: Option<String>,
    }
    let config: CloudConfig = serde_yaml_ng::from_str(text).ok()?;
    config.system_info?.default_user?.name.filter(|name| is_plain(name))
}

/// Whether a user's name is plain: it becomes a property of the image and part of an ssh command.
fn is_plain(name: &str) -> bool {
    let plain = |c: char| c.is_ascii_alphanumeric() || matches!(c, '-' | '_' | '.');
    !name.is_empty() && name.len() <= 32 && name.chars().all(plain) && !name.starts_with('-')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn admin_user_is_the_default_user_of_cloud_cfg() {
        let text = "users:\n - default\nsystem_info:\n  distro: debian\n  default_user:\n    name: debian\n    sudo: [\"ALL\"]\n";
        assert_eq!(default_user(text).as_deref(), Some("debian"));
        for text in ["", "- a\n", "system_info: 3", "system_info: {default_user: {name: '-oProxyCommand=x'}}"]
        {
            assert_eq!(default_user(text), None, "{text}");
        }
    }

    #[test]
    fn distribution_of_an_unreadable_disk_is_guessed_from_its_name() {
        for (name, distribution, user) in [
            ("Fedora-Cloud-Base-Generic-43-1.6.x86_64.qcow2", Some("fedora"), Some("fedora")),
            ("CentOS-Stream-GenericCloud-10.qcow2", Some("centos"), Some("cloud-user")),
            ("ol9u4_x86_64.qcow2", Some("ol"), Some("cloud-user")),
            ("solaris.img", None, None),
        ] {
            let found = guest_os(HostPath::new("/nowhere"), &[name]);
            assert_eq!(
                (found.distribution.as_deref(), found.admin_user.as_deref()),
                (distribution, user),
                "{name}"
            );
        }
    }
}
