//! The owners of taps. The network's code creates them for root, and a VMM opens them by name.

use std::fs::File;
use std::io;
use std::os::fd::AsRawFd;
use std::path::Path;

use crate::disposal::names;
use crate::host::VmmUser;
use crate::nic::Nic;

const INTERFACES: &str = "/sys/class/net";

/// Makes `user` the owner of a tap that no process has open. This does not read sysfs, which can belong to another network namespace.
pub fn give_tap(nic: &Nic, user: Option<VmmUser>) -> io::Result<()> {
    let given = user.map_or(Ok(()), |user| set_owner(&nic.tap, nic.is_multi_queue, user.uid));
    given.map_err(|error| {
        io::Error::new(error.kind(), format!("cannot give the tap {} to the VM's user: {error}", nic.tap))
    })
}

/// Returns all taps of the user `id` to root.
pub fn take_back(id: u32) -> io::Result<()> {
    for name in names(Path::new(INTERFACES))? {
        let is_owned = || attribute(&name, "owner").is_ok_and(|owner| owner == id.to_string());
        let returned = || {
            let flags = attribute(&name, "tun_flags")?;
            let flags =
                libc::c_int::from_str_radix(flags.trim_start_matches("0x"), 16).map_err(io::Error::other)?;
            set_owner(&name, flags & libc::IFF_MULTI_QUEUE != 0, 0)
        };
        // The network's code may remove the tap at any time.
        if is_owned()
            && let Err(error) = returned()
            && is_owned()
        {
            return Err(error);
        }
    }
    Ok(())
}

fn attribute(tap: &str, name: &str) -> io::Result<String> {
    Ok(std::fs::read_to_string(Path::new(INTERFACES).join(tap).join(name))?.trim().to_owned())
}

fn set_owner(name: &str, is_multi_queue: bool, uid: u32) -> io::Result<()> {
    // Opening a tap sets its flags again.
    let flags = libc::IFF_TAP
        | libc::IFF_NO_PI
        | libc::IFF_VNET_HDR
        | if is_multi_queue { libc::IFF_MULTI_QUEUE } else { 0 };
    let mut request = libc::ifreq {
        ifr_name: [0; libc::IFNAMSIZ],
        ifr_ifru: libc::__c_anonymous_ifr_ifru { ifru_flags: flags as libc::c_short },
    };
    request
        .ifr_name
        .iter_mut()
        .zip(name.bytes().take(libc::IFNAMSIZ - 1))
        .for_each(|(to, byte)| *to = byte as libc::c_char);
    let tap = File::options().read(true).write(true).open("/dev/net/tun")?;
    // SAFETY: the descriptor is open. The first call takes one `ifreq`, which outlives it, and the second a plain number.
    unsafe {
        nix::errno::Errno::result(libc::ioctl(tap.as_raw_fd(), libc::TUNSETIFF, &raw mut request))?;
        nix::errno::Errno::result(libc::ioctl(tap.as_raw_fd(), libc::TUNSETOWNER, libc::c_ulong::from(uid)))?;
    }
    Ok(())
}
