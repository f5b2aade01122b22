//! Landlock, by which the kernel keeps a VMM to the files of its own VM. Cloud Hypervisor refuses to start with
//! less than version 3 of its interface, so on older kernels VMs run without it, behind seccomp alone.

use std::ptr;

/// Version of Landlock that Cloud Hypervisor needs; Linux 6.2 brought it.
const VERSION_NEEDED: i64 = 3;
/// Asks `landlock_create_ruleset` for the version of the interface, see landlock(7).
const CREATE_RULESET_VERSION: u32 = 1;

/// Whether VMMs run under Landlock here; the error says why not.
pub fn check() -> Result<(), &'static str> {
    // SAFETY: with this flag the call takes no pointer and no size, and makes nothing.
    let version = unsafe {
        libc::syscall(
            libc::SYS_landlock_create_ruleset,
            ptr::null::<libc::c_void>(),
            0_usize,
            CREATE_RULESET_VERSION,
        )
    };
    judge(version)
}

fn judge(version: i64) -> Result<(), &'static str> {
    match version {
        VERSION_NEEDED.. => Ok(()),
        1.. => Err("needs Linux 6.2 or later"),
        _ => Err("disabled in the kernel"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn version_3_of_landlock_is_enough_and_older_ones_name_the_kernel_needed() {
        assert_eq!(judge(3), Ok(()));
        assert_eq!(judge(7), Ok(()));
        assert_eq!(judge(2), Err("needs Linux 6.2 or later"));
        assert_eq!(judge(-1), Err("disabled in the kernel"));
    }
}
