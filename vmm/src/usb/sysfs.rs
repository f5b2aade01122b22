//! Finds the devices in sysfs. Reading a device's texts waits while the kernel talks to it, which can take many seconds.

use std::path::{Path, PathBuf};
use std::{fs, io};

use holm_model::usb::{PluggedDevice, Selector, TEXT_BYTES_MAX};

use super::host_use;

pub const SYSFS: &str = "/sys";
const SUPER_SPEED_MBIT: u32 = 5_000;

#[derive(Clone, Debug)]
pub struct FoundDevice {
    pub plugged: PluggedDevice,
    /// Its directory, without links.
    pub dir: PathBuf,
}

impl AsRef<PluggedDevice> for FoundDevice {
    fn as_ref(&self) -> &PluggedDevice {
        &self.plugged
    }
}

impl FoundDevice {
    /// Its file in usbfs, which changes with each replug.
    pub fn node(&self) -> Option<PathBuf> {
        let number = |name| attribute(&self.dir, name)?.parse::<u16>().ok();
        Some(format!("/dev/bus/usb/{:03}/{:03}", number("busnum")?, number("devnum")?).into())
    }

    /// None while the device is not configured.
    pub fn configuration(&self) -> Option<u8> {
        attribute(&self.dir, "bConfigurationValue")?.parse().ok()
    }
}

/// All devices, in the order of their ports.
pub fn list(sysfs: &Path) -> io::Result<Vec<FoundDevice>> {
    find(sysfs, &Selector::default())
}

/// The devices whose id and port match. No other device is waited for.
pub fn find(sysfs: &Path, selector: &Selector) -> io::Result<Vec<FoundDevice>> {
    let entries = match fs::read_dir(sysfs.join("bus/usb/devices")) {
        // The kernel has no USB.
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
        other => other?,
    };
    let mut found = Vec::new();
    for entry in entries {
        // A device can leave at any moment.
        found.extend(entry?.path().canonicalize().ok().and_then(|dir| read(sysfs, dir, selector)));
    }
    found.sort_by(|a, b| a.plugged.port.cmp(&b.plugged.port));
    Ok(found)
}

/// None also for a root hub and for an interface.
fn read(sysfs: &Path, dir: PathBuf, selector: &Selector) -> Option<FoundDevice> {
    let id = format!("{}:{}", attribute(&dir, "idVendor")?, attribute(&dir, "idProduct")?);
    let port = port(&dir).filter(|port| selector.may_match(&id, port))?;
    let (serial, product) = (text(&dir, "serial"), text(&dir, "product"));
    let refusal = host_use::evident_use(sysfs, &dir, &id);
    Some(FoundDevice { plugged: PluggedDevice { port, id, serial, product, refusal }, dir })
}

/// A socket has separate ports for USB 2 and USB 3. Both get the name of the first.
fn port(dir: &Path) -> Option<String> {
    let (bus, path) = name(dir)?.split_once('-')?;
    let controller = name(dir.ancestors().find(|it| name(it) == Some(&format!("usb{bus}")))?.parent()?)?;
    let is_usb3 = attribute(dir, "speed")?.parse::<u32>().is_ok_and(|mbit| mbit >= SUPER_SPEED_MBIT);
    if !is_usb3 {
        return Some(format!("{controller}/{path}"));
    }
    // A port has a name such as `usb1-port3` or `1-3-port2`.
    let peer = fs::read_link(dir.join("port/peer")).ok();
    Some(match peer.as_deref().and_then(|peer| name(peer)?.rsplit_once("-port")) {
        Some((hub, number)) => match hub.split_once('-') {
            Some((_, path)) => format!("{controller}/{path}.{number}"),
            None => format!("{controller}/{number}"),
        },
        None => format!("{controller}/ss-{path}"),
    })
}

pub(super) fn name(path: &Path) -> Option<&str> {
    path.file_name()?.to_str()
}

pub(super) fn attribute(dir: &Path, name: &str) -> Option<String> {
    Some(String::from_utf8_lossy(&fs::read(dir.join(name)).ok()?).trim().to_owned())
}

/// A text that the device has chosen, as one short line.
fn text(dir: &Path, name: &str) -> Option<String> {
    let text = attribute(dir, name)?.replace(char::is_control, "?");
    Some(text[..text.floor_char_boundary(TEXT_BYTES_MAX)].to_owned()).filter(|text| !text.is_empty())
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::symlink;

    use holm_model::usb::Refusal;

    use super::*;

    const CONTROLLER: &str = "devices/0000:00:14.0";

    fn write(root: &Path, path: &str, text: impl AsRef<[u8]>) {
        fs::create_dir_all(root.join(path).parent().unwrap()).unwrap();
        fs::write(root.join(path), text).unwrap();
    }

    fn link(root: &Path, class: &str, path: &str) {
        let target = root.join(CONTROLLER).join(path);
        [&target, &root.join(class)].into_iter().for_each(|dir| fs::create_dir_all(dir).unwrap());
        symlink(&target, root.join(class).join(name(&target).unwrap())).unwrap();
    }

    fn plug(root: &Path, path: &str, vendor: &str, speed: &str) {
        link(root, "bus/usb/devices", path);
        for (name, text) in [("idVendor", vendor), ("idProduct", "0001"), ("speed", speed)] {
            write(root, &format!("{CONTROLLER}/{path}/{name}"), format!("{text}\n"));
        }
    }

    #[test]
    fn socket_has_one_name_at_all_speeds_and_texts_are_harmless() {
        let root = tempfile::tempdir().unwrap();
        let root = root.path();
        for (path, speed) in
            [("usb1", "480"), ("usb1/1-3/1-3.2", "1.5"), ("usb2/2-1", "5000"), ("usb2/2-2", "10000")]
        {
            plug(root, path, "04b8", speed);
        }
        let port = root.join(CONTROLLER).join("usb2/2-1/port");
        fs::create_dir(&port).unwrap();
        symlink("../../usb1/1-0:1.0/usb1-port7", port.join("peer")).unwrap();
        write(
            root,
            &format!("{CONTROLLER}/usb2/2-2/serial"),
            [b"a\n\xff", "é".repeat(200).as_bytes()].concat(),
        );
        let found = Vec::from_iter(list(root).unwrap().into_iter().map(|it| it.plugged));
        let ports = Vec::from_iter(found.iter().map(|it| it.port.as_str()));
        assert_eq!(ports, ["0000:00:14.0/3.2", "0000:00:14.0/7", "0000:00:14.0/ss-2"]);
        assert_eq!(found[2].serial, Some(format!("a?\u{fffd}{}", "é".repeat(60))));
    }

    #[test]
    fn devices_that_the_host_needs_are_refused() {
        let root = tempfile::tempdir().unwrap();
        let root = &root.path().canonicalize().unwrap();
        (1..=8).for_each(|port| {
            plug(root, &format!("usb1/1-{port}"), if port == 3 { "051d" } else { "1209" }, "12")
        });
        write(root, &format!("{CONTROLLER}/usb1/1-1/bDeviceClass"), "09\n");
        link(root, "class/net", "usb1/1-2/1-2:1.0/net/eth1");
        link(root, "bus/hid/devices", "usb1/1-4/1-4:1.0/hid");
        write(root, &format!("{CONTROLLER}/usb1/1-4/1-4:1.0/hid/report_descriptor"), [5, 0x84, 9, 4]);
        (5..=7).for_each(|port| link(root, "class/block", &format!("usb1/1-{port}/block/usbtest{port}")));
        write(root, &format!("{CONTROLLER}/usb1/1-5/block/usbtest5/holders/dm-0"), "");
        write(root, "class/block/loop0/loop/backing_file", "/dev/usbtest6\n");
        let refusals = Vec::from_iter(list(root).unwrap().into_iter().map(|it| it.plugged.refusal));
        let needed = [
            Refusal::Hub,
            Refusal::NetworkAdapter,
            Refusal::Ups,
            Refusal::Ups,
            Refusal::DiskInUse,
            Refusal::DiskInUse,
        ];
        assert_eq!(refusals, [&needed.map(Some)[..], &[None, None]].concat());
    }
}
