//! Denies a VMM the requests of the loop driver. They need no privilege, so it could otherwise free the loop device of its shared
//! volume, and later read the next file that gets the same device.
//!
//! A request to set an interface's MAC address succeeds without an effect. Cloud Hypervisor 53 remembers the address of its
//! tap, and restores it when the guest reboots. If udev has changed it meanwhile, a refusal would end the VM.

use std::io;

use libc::{
    BPF_ABS, BPF_ALU, BPF_AND, BPF_JEQ, BPF_JGE, BPF_JMP, BPF_K, BPF_LD, BPF_RET, BPF_W, sock_filter,
};

const AUDIT_ARCH_X86_64: u32 = 0xC000_003E;
const X32_CALLS: u32 = 0x4000_0000;
const LOOP_REQUESTS: u32 = 0x4C00;
/// Offsets in `struct seccomp_data`.
const NUMBER: u32 = 0;
const ARCHITECTURE: u32 = 4;
const SECOND_ARGUMENT: u32 = 24;

/// Applies to this process and all its descendants. The process must have `no_new_privs`.
pub fn install() -> io::Result<()> {
    let step = |code: u32, k: u32, jt: u8, jf: u8| sock_filter { code: code as u16, jt, jf, k };
    let load = |offset: u32| step(BPF_LD | BPF_W | BPF_ABS, offset, 0, 0);
    let mut steps = [
        load(ARCHITECTURE),
        step(BPF_JMP | BPF_JEQ | BPF_K, AUDIT_ARCH_X86_64, 0, 8),
        load(NUMBER),
        step(BPF_JMP | BPF_JGE | BPF_K, X32_CALLS, 6, 0),
        step(BPF_JMP | BPF_JEQ | BPF_K, libc::SYS_ioctl as u32, 0, 4),
        load(SECOND_ARGUMENT),
        step(BPF_JMP | BPF_JEQ | BPF_K, libc::SIOCSIFHWADDR as u32, 4, 0),
        step(BPF_ALU | BPF_AND | BPF_K, !0xFF, 0, 0),
        step(BPF_JMP | BPF_JEQ | BPF_K, LOOP_REQUESTS, 1, 0),
        step(BPF_RET | BPF_K, libc::SECCOMP_RET_ALLOW, 0, 0),
        step(BPF_RET | BPF_K, libc::SECCOMP_RET_ERRNO | libc::EPERM as u32, 0, 0),
        // With the error number 0, the call is skipped and returns success.
        step(BPF_RET | BPF_K, libc::SECCOMP_RET_ERRNO, 0, 0),
    ];
    let program = libc::sock_fprog { len: steps.len() as u16, filter: steps.as_mut_ptr() };
    // SAFETY: the kernel copies the program, which outlives the call.
    let result = unsafe { libc::prctl(libc::PR_SET_SECCOMP, libc::SECCOMP_MODE_FILTER, &raw const program) };
    Ok(nix::errno::Errno::result(result).map(drop)?)
}

#[cfg(test)]
mod tests {
    use std::os::fd::AsRawFd;

    use nix::errno::Errno;

    #[test]
    fn loop_requests_are_denied_and_new_macs_are_ignored() {
        // A filter applies to its own thread.
        let filtered = std::thread::spawn(|| {
            nix::sys::prctl::set_no_new_privs().unwrap();
            super::install().unwrap();
            let null = std::fs::File::open("/dev/null").unwrap();
            // SAFETY: the device knows none of the requests, so it reads no argument.
            [0x4C01, 0x4D01, libc::SIOCSIFHWADDR as libc::Ioctl]
                .map(|request| Errno::result(unsafe { libc::ioctl(null.as_raw_fd(), request, 0) }))
        });
        assert_eq!(filtered.join().unwrap(), [Err(Errno::EPERM), Err(Errno::ENOTTY), Ok(0)]);
    }
}
