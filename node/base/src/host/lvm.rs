//! Finds out whether the host's LVM can see the disks of guests, and hides them.
//!
//! LVM itself reads its configuration, which can be spread over several files.

use std::collections::BTreeSet;
use std::fs;
use std::io::{self, ErrorKind};
use std::os::unix::fs::{FileTypeExt, MetadataExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::process::Command;

use holm_release::Installation;
use holm_vmm::durable::{self, Sync};
use regex_lite::Regex;

use crate::config::{Config, HypervisorChoice};

/// The capability of a node whose host has LVM. Its value is [`PRESENT`], or else the obstacle and the next step.
pub const CAPABILITY: &str = "lvm_filter";
pub const PRESENT: &str = "present";
pub const SETTINGS: &str = "etc/lvm/lvm.conf";
const PATTERNS: &str = r#""r|^/dev/drbd|", "r|^/dev/loop|", "r|^/dev/holm/|""#;
/// A name of the kind that udev gives to every physical volume.
const UDEV_NAME: &str = "/dev/disk/by-id/lvm-pv-uuid-0";
const TIME_LIMIT: &str = "30s";

#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("`lvm {command}` failed ({cause})")]
    Program { command: String, cause: String },
    #[error("Holm cannot interpret LVM's setting `{0}`")]
    Setting(&'static str),
    #[error("this host has its own global_filter, which does not hide the disks of guests")]
    OwnFilter,
    #[error("the filter would hide {0}, which this host may need")]
    OwnDevice(String),
    #[error(
        "{0} is in use on this host, so it was not hidden. If LVM has activated the volume group of a guest, run `vgchange -an GROUP`"
    )]
    InUse(String),
    #[error("{0} is not a block device below /dev")]
    NoDevice(String),
    #[error("LVM did not accept the filter, so lvm.conf was restored")]
    NotAccepted,
    #[error("cannot access LVM's files ({0})")]
    Io(#[from] io::Error),
}

/// The root of the files of this node's LVM. None for a node of a test or a development cluster, unless it has a root of its own.
pub fn root_of(config: &Config) -> Option<PathBuf> {
    let root = Installation::any().root().to_owned();
    // Only `holmd run` reads the variable into the settings.
    let simulates = config.hypervisor.kind == HypervisorChoice::Simulated
        || std::env::var_os("HOLMD_HYPERVISOR").is_some_and(|it| it == "simulated");
    (root != Path::new("/") || !(simulates || config.shares_host())).then_some(root)
}

/// The next step for a node whose LVM sees the disks of guests, or the shared volume `device`.
pub fn advice(device: Option<&str>) -> String {
    let option = device.map(|path| format!(" --device {path}")).unwrap_or_default();
    format!("Run `holmd install-lvm-filter{option}` as root on that node")
}

pub struct Lvm {
    root: PathBuf,
    program: PathBuf,
}

impl Lvm {
    /// None if LVM is not installed below `root`.
    pub fn find(root: &Path) -> Option<Self> {
        let programs =
            ["usr/local/sbin", "usr/sbin", "sbin", "usr/bin"].map(|dir| root.join(dir).join("lvm"));
        Some(Self { root: root.to_owned(), program: programs.into_iter().find(|it| it.is_file())? })
    }

    /// Reads no device, so a paused disk cannot block it.
    pub fn visibility(&self) -> Result<Visibility, Error> {
        let text = self.run(&["config", "--typeconfig", "full", "devices"])?;
        let file = setting(&text, "devicesfile").unwrap_or_default().trim_matches('"');
        let file = self.root.join("etc/lvm/devices").join(file);
        if setting(&text, "use_devicesfile") == Some("1") && file.is_file() {
            return Ok(Visibility::DevicesFile(fs::read_to_string(file)?));
        }
        let filter = |key| setting(&text, key).and_then(Filter::parse).ok_or(Error::Setting(key));
        Ok(Visibility::Filters([filter("global_filter")?, filter("filter")?]))
    }

    /// Adds the filter to `lvm.conf`. Returns false if the disks were already hidden.
    pub fn hide_guest_disks(&self) -> Result<bool, Error> {
        if self.visibility()?.hides_guest_disks() {
            return Ok(false);
        }
        self.add_filter("", &Visibility::hides_guest_disks).map(|()| true)
    }

    /// Adds a pattern for the device of a shared volume. Returns false if it was already hidden.
    pub fn hide_device(&self, path: &str) -> Result<bool, Error> {
        if !is_device(path) || path.contains(['"', '|', '\\', '[', ']', '^']) {
            return Err(Error::NoDevice(path.to_owned()));
        }
        if !self.visibility()?.shows(&self.root, path) {
            return Ok(false);
        }
        // The kernel refuses this for a disk that the host itself uses.
        let exclusive = fs::File::options().read(true).custom_flags(nix::libc::O_EXCL).open(path);
        if exclusive.is_err_and(|error| error.kind() == ErrorKind::ResourceBusy) {
            return Err(Error::InUse(path.to_owned()));
        }
        let literal = |it: char| {
            if it.is_alphanumeric() || "/-_:".contains(it) { it.to_string() } else { format!("[{it}]") }
        };
        let pattern = format!(", \"r|^{}$|\"", path.chars().map(literal).collect::<String>());
        self.add_filter(&pattern, &|it| !it.shows(&self.root, path)).map(|()| true)
    }

    /// Writes Holm's filter with the patterns `more`, or adds them to it. A filter of the host is never changed.
    fn add_filter(&self, more: &str, is_done: &dyn Fn(&Visibility) -> bool) -> Result<(), Error> {
        let file = self.root.join(SETTINGS);
        let file = file.canonicalize().unwrap_or(file);
        let old = match fs::read_to_string(&file) {
            Err(error) if error.kind() == ErrorKind::NotFound => String::new(),
            read => read?,
        };
        let start = format!("global_filter = [ {PATTERNS}");
        let new = if setting(&self.run(&["config"])?, "global_filter").is_none() {
            self.check_own_devices()?;
            with_device_setting(&old, &format!("{start}{more} ]"))
        } else if old.contains(&start) && !more.is_empty() {
            old.replace(&start, &format!("{start}{more}"))
        } else {
            return Err(Error::OwnFilter);
        };
        let mode = file.metadata().map_or(0o644, |it| it.mode() & 0o777);
        durable::replace(&file, new.as_bytes(), mode, Sync::Yes)?;
        if !self.visibility().is_ok_and(|it| is_done(&it)) {
            durable::replace(&file, old.as_bytes(), mode, Sync::Yes)?;
            return Err(Error::NotAccepted);
        }
        Ok(())
    }

    /// Refuses a filter that would hide a device of the host. On a node that has VMs, the devices of guests are not among those.
    fn check_own_devices(&self) -> Result<(), Error> {
        let mut of_guests = r#""r|^/dev/drbd|", "r|^/dev/holm/|""#.to_owned();
        for device in fs::read_dir(self.root.join("sys/block"))?.flatten() {
            let name = device.file_name().to_string_lossy().into_owned();
            // LVM cannot read a secondary DRBD device, so `pvs` would not list it.
            if name.starts_with("drbd") && !self.is_replicated_disk(&name) {
                return Err(Error::OwnDevice(format!("/dev/{name}")));
            }
            let file = fs::read_to_string(device.path().join("loop/backing_file")).unwrap_or_default();
            if is_file_of_copy(&file) || self.root.join("run/holm-loops").join(&name).exists() {
                of_guests += &format!(", \"r|^/dev/{name}(p[0-9]+)?$|\"");
            }
        }
        let list = |patterns: &str| {
            let config = format!("devices {{ hints = \"none\" global_filter = [ {patterns} ] }}");
            let text = self.run(&["pvs", "--readonly", "--noheadings", "-o", "pv_name", "--config", &config]);
            text.map(|text| BTreeSet::from_iter(text.split_whitespace().map(str::to_owned)))
        };
        let (before, after) = (list(&of_guests)?, list(PATTERNS)?);
        before.difference(&after).next().map_or(Ok(()), |lost| Err(Error::OwnDevice(lost.clone())))
    }

    /// Whether the DRBD device of this name also has a name below `/dev/holm`.
    fn is_replicated_disk(&self, name: &str) -> bool {
        let entries = |dir: PathBuf| fs::read_dir(dir).into_iter().flatten().flatten().map(|it| it.path());
        let mut disks =
            entries(self.root.join("dev/holm")).flat_map(entries).filter_map(|it| it.metadata().ok());
        disks.any(|it| name == format!("drbd{}", nix::sys::stat::minor(it.rdev())))
    }

    fn run(&self, arguments: &[&str]) -> Result<String, Error> {
        let failed = |cause| Error::Program { command: arguments[0].to_owned(), cause };
        let mut command = Command::new("timeout");
        command.args(["-s", "KILL", TIME_LIMIT]).arg(&self.program).args(arguments);
        command.env("LVM_SYSTEM_DIR", self.root.join("etc/lvm")).env_remove("NOTIFY_SOCKET");
        let output = command.output().map_err(|error| failed(error.to_string()))?;
        match output.status.success() {
            true => Ok(String::from_utf8_lossy(&output.stdout).into_owned()),
            false => {
                let last =
                    String::from_utf8_lossy(&output.stderr).lines().last().map(|it| it.trim().to_owned());
                Err(failed(last.unwrap_or_else(|| output.status.to_string())))
            }
        }
    }
}

fn is_device(path: &str) -> bool {
    path.starts_with("/dev/") && fs::metadata(path).is_ok_and(|it| it.file_type().is_block_device())
}

fn is_file_of_copy(path: &str) -> bool {
    let pattern = Regex::new(r"/(copies/[0-9a-f-]{36}/root|volumes/[0-9a-f-]{36})\.img");
    pattern.expect("the pattern is constant").is_match(path)
}

/// All names of the device at `path`. LVM uses the device if it accepts any of them.
fn names_of(root: &Path, path: &str) -> io::Result<Vec<String>> {
    let device = Path::new(path).canonicalize()?;
    let number = device.metadata()?.rdev();
    let number = format!("{}:{}", nix::sys::stat::major(number), nix::sys::stat::minor(number));
    let read = |file: String| match fs::read_to_string(root.join(file)) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(String::new()),
        text => text,
    };
    let (udev, mapped) =
        (read(format!("run/udev/data/b{number}"))?, read(format!("sys/dev/block/{number}/dm/name"))?);
    let links = udev.lines().filter_map(|line| Some(format!("/dev/{}", line.strip_prefix("S:")?)));
    let own = [path.to_owned(), device.to_string_lossy().into_owned(), format!("/dev/block/{number}")];
    Ok(own.into_iter().chain(links).chain(mapped.lines().map(|name| format!("/dev/mapper/{name}"))).collect())
}

fn setting<'a>(text: &'a str, key: &str) -> Option<&'a str> {
    text.lines().find_map(|line| line.trim().strip_prefix(key)?.strip_prefix('='))
}

fn with_device_setting(text: &str, line: &str) -> String {
    let added = format!("\n\t# Added by Holm, to hide the disks of guests.\n\t{line}\n");
    let section = Regex::new(r"(?m)^\s*devices\s*\{").expect("the pattern is constant");
    match section.find(text).map(|found| text.split_at(found.end())) {
        Some((before, after)) => format!("{before}{added}{after}"),
        None => format!("{text}\ndevices {{{added}}}\n"),
    }
}

/// The settings by which LVM selects devices.
pub enum Visibility {
    /// The content of a file that lists the visible devices. LVM then ignores its filters.
    DevicesFile(String),
    Filters([Filter; 2]),
}

impl Visibility {
    /// Whether the devices that Holm creates are hidden.
    pub fn hides_guest_disks(&self) -> bool {
        self.hides(&["/dev/drbd1000", "/dev/holm/vm/disk"]) && self.hides(&["/dev/loop1000"])
    }

    /// Whether `path` is a block device of this host that LVM may use.
    pub fn shows(&self, root: &Path, path: &str) -> bool {
        let is_hidden = |names: Vec<String>| self.hides(&Vec::from_iter(names.iter().map(String::as_str)));
        is_device(path) && !names_of(root, path).is_ok_and(is_hidden)
    }

    /// Whether the one device that has all these names is hidden.
    pub fn hides(&self, names: &[&str]) -> bool {
        match self {
            Self::DevicesFile(text) => {
                let mut listed = text.split_whitespace().filter_map(|word| word.strip_prefix("DEVNAME="));
                // A partition's name begins with that of its disk.
                !listed.any(|device| names.iter().any(|name| device.starts_with(name)))
            }
            Self::Filters(filters) => filters.iter().any(|filter| filter.rejects(names)),
        }
    }
}

/// Each pattern, and whether it accepts.
pub struct Filter(Vec<(Regex, bool)>);

impl Filter {
    /// LVM prints a string or a list of strings, both with the escapes of JSON.
    fn parse(value: &str) -> Option<Self> {
        let rules: Vec<String> =
            serde_json::from_str(&format!("[{}]", value.trim_matches(['[', ']']))).ok()?;
        let parse = |rule: &String| {
            let pattern = rule.strip_prefix(['a', 'r'])?;
            Some((Regex::new(pattern.get(1..pattern.len().checked_sub(1)?)?).ok()?, rule.starts_with('a')))
        };
        rules.iter().map(parse).collect::<Option<_>>().map(Self)
    }

    /// The first match decides for each name, and one accepted name makes the device visible.
    fn rejects(&self, names: &[&str]) -> bool {
        let accepts =
            |name: &&str| self.0.iter().find(|(pattern, _)| pattern.is_match(name)).map(|rule| rule.1);
        let verdicts = Vec::from_iter(names.iter().chain(&[UDEV_NAME]).filter_map(accepts));
        !verdicts.is_empty() && !verdicts.contains(&true)
    }
}

#[cfg(test)]
mod tests;
