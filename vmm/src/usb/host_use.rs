//! Recognises the devices that the host needs. The kernel would hand any of them over without a complaint.

use std::fs;
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};

use holm_model::usb::Refusal;

use super::sysfs::{FoundDevice, attribute, name};

const HUB_CLASS: &str = "09";
/// The start of the report descriptor of a HID power device.
const POWER_PAGE: [u8; 2] = [0x05, 0x84];
/// While Network UPS Tools has a UPS, the kernel shows no report descriptor, and many of these have none. The ids belong to
/// Eaton, APC, Voltronic, Phoenixtec, CyberPower, Tripp Lite, Powercom and Liebert.
const UPS_IDS: [&str; 8] = ["0463:", "051d:", "0665:5161", "06da:", "0764:", "09ae:", "0d9f:", "10af:"];

/// The uses that show without opening the device.
pub(super) fn evident_use(sysfs: &Path, dir: &Path, id: &str) -> Option<Refusal> {
    let is_power_device =
        |hid: &PathBuf| fs::read(hid.join("report_descriptor")).is_ok_and(|it| it.starts_with(&POWER_PAGE));
    let is_claimed =
        |part: &PathBuf| fs::read_link(part.join("driver")).is_ok_and(|it| name(&it) == Some("usbfs"));
    Some(if attribute(dir, "bDeviceClass").as_deref() == Some(HUB_CLASS) {
        Refusal::Hub
    } else if below(sysfs, "class/block", dir).iter().any(|disk| is_disk_in_use(sysfs, disk)) {
        Refusal::DiskInUse
    } else if !below(sysfs, "class/net", dir).is_empty() {
        Refusal::NetworkAdapter
    } else if UPS_IDS.iter().any(|ups| id.starts_with(ups))
        || below(sysfs, "bus/hid/devices", dir).iter().any(is_power_device)
    {
        Refusal::Ups
    } else if entries(dir).any(|part| is_claimed(&part)) {
        Refusal::OpenInProgram
    } else {
        return None;
    })
}

/// The further uses. Call it only just before the device is taken, because it disturbs the host's use of a disk.
pub fn open_use(sysfs: &Path, device: &FoundDevice) -> Option<Refusal> {
    let files = |class| {
        let dirs = below(sysfs, class, &device.dir);
        Vec::from_iter(dirs.iter().filter_map(|dir| Some(Path::new("/dev").join(name(dir)?))))
    };
    let (disks, terminals) = (files("class/block"), files("class/tty"));
    // This also finds swap, and the mounts of other namespaces.
    let is_busy = |disk: &PathBuf| {
        let opened = fs::File::options().read(true).custom_flags(libc::O_EXCL | libc::O_NONBLOCK).open(disk);
        opened.is_err_and(|error| error.raw_os_error() == Some(libc::EBUSY))
    };
    if disks.iter().any(is_busy) {
        return Some(Refusal::DiskInUse);
    }
    let files = [disks, terminals].concat();
    let mut open = entries(Path::new("/proc")).flat_map(|process| entries(&process.join("fd")));
    let is_open =
        !files.is_empty() && open.any(|link| fs::read_link(link).is_ok_and(|it| files.contains(&it)));
    is_open.then_some(Refusal::OpenInProgram)
}

fn is_disk_in_use(sysfs: &Path, disk: &Path) -> bool {
    let (number, file) = (attribute(disk, "dev"), format!("/dev/{}", name(disk).unwrap_or_default()));
    // btrfs shows another number, and the root file system can have another name.
    let names_it = |table: &str| {
        let text = fs::read_to_string(table).unwrap_or_default();
        text.split_whitespace().any(|word| word == file || Some(word) == number.as_deref())
    };
    // A shared volume of a VM shows only in this way.
    let is_its_loop = |other: PathBuf| attribute(&other, "loop/backing_file").is_some_and(|it| it == file);
    entries(&disk.join("holders")).next().is_some()
        || entries(&sysfs.join("class/block")).any(is_its_loop)
        || ["/proc/self/mountinfo", "/proc/swaps"].into_iter().any(names_it)
}

/// The members of a class or a bus that belong to the device in `dir`.
fn below(sysfs: &Path, class: &str, dir: &Path) -> Vec<PathBuf> {
    let members = entries(&sysfs.join(class)).filter_map(|link| link.canonicalize().ok());
    members.filter(|member| member.starts_with(dir)).collect()
}

/// Empty for a directory that does not exist, as for a class without a driver.
fn entries(dir: &Path) -> impl Iterator<Item = PathBuf> + use<> {
    fs::read_dir(dir).into_iter().flatten().flatten().map(|entry| entry.path())
}
