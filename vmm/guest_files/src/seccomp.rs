//! The system calls that the sandbox allows or pauses. All others fail.

use std::io;
use std::os::fd::RawFd;

use libc::{c_long, sock_filter};
use nix::errno::Errno;

#[cfg(target_arch = "x86_64")]
const AUDIT_ARCH: u32 = 0xc000_003e;
#[cfg(target_arch = "aarch64")]
const AUDIT_ARCH: u32 = 0xc000_00b7;
/// Offsets in `seccomp_data`.
const CALL_AT: u32 = 0;
const ARCH_AT: u32 = 4;
const FIRST_ARGUMENT_AT: u32 = 16;
const THIRD_ARGUMENT_AT: u32 = 32;

const PAUSED: [c_long; 4] = [libc::SYS_read, libc::SYS_pread64, libc::SYS_write, libc::SYS_pwrite64];
const ALLOWED: &[c_long] = &[
    #[cfg(target_arch = "x86_64")]
    libc::SYS_arch_prctl,
    libc::SYS_brk,
    libc::SYS_clock_gettime,
    libc::SYS_close,
    libc::SYS_execve,
    libc::SYS_exit_group,
    libc::SYS_fstat,
    libc::SYS_futex,
    libc::SYS_getegid,
    libc::SYS_geteuid,
    libc::SYS_getgid,
    libc::SYS_getpid,
    libc::SYS_getrandom,
    libc::SYS_getuid,
    libc::SYS_lseek,
    libc::SYS_mmap,
    libc::SYS_mprotect,
    libc::SYS_mremap,
    libc::SYS_munmap,
    libc::SYS_newfstatat,
    libc::SYS_rt_sigaction,
    libc::SYS_rt_sigprocmask,
    libc::SYS_set_tid_address,
    libc::SYS_statx,
    // For `install`. No socket is open after `execve`.
    libc::SYS_sendmsg,
    libc::SYS_uname,
];

pub(crate) fn filter() -> Vec<sock_filter> {
    let step = |code: u32, k, jt, jf| sock_filter { code: code as u16, jt, jf, k };
    let load = |at| step(libc::BPF_LD | libc::BPF_W | libc::BPF_ABS, at, 0, 0);
    // The next `steps` run only if the test succeeds.
    let when = |test, value, steps| step(libc::BPF_JMP | test, value, 0, steps);
    let on = |call: c_long, steps| when(libc::BPF_JEQ, call as u32, steps);
    let [allow, pause, fail, skip] = [
        libc::SECCOMP_RET_ALLOW,
        libc::SECCOMP_RET_USER_NOTIF,
        libc::SECCOMP_RET_ERRNO | libc::ENOSYS as u32,
        libc::SECCOMP_RET_ERRNO,
    ]
    .map(|action| step(libc::BPF_RET, action, 0, 0));
    let mut filter =
        vec![load(ARCH_AT), step(libc::BPF_JMP | libc::BPF_JEQ, AUDIT_ARCH, 1, 0), fail, load(CALL_AT)];
    for call in PAUSED {
        // The three standard streams are pipes.
        filter.extend([on(call, 4), load(FIRST_ARGUMENT_AT), when(libc::BPF_JGT, 2, 1), pause, allow]);
    }
    let creates = (libc::O_CREAT | libc::O_TRUNC | libc::O_TMPFILE) as u32;
    filter.extend([
        on(libc::SYS_openat, 4),
        load(THIRD_ARGUMENT_AT),
        when(libc::BPF_JSET, creates, 1),
        fail,
        allow,
    ]);
    filter.extend(ALLOWED.iter().flat_map(|call| [on(*call, 1), allow]));
    // The scratch file need not survive a crash.
    filter.extend([on(libc::SYS_fsync, 1), skip, fail]);
    filter
}

/// Applies `filter` to this process, and returns whether its listener was sent through `socket`. It does not allocate.
pub(crate) fn install(filter: &[sock_filter], socket: RawFd) -> io::Result<bool> {
    nix::sys::prctl::set_no_new_privs()?;
    let program = libc::sock_fprog { len: filter.len() as u16, filter: filter.as_ptr().cast_mut() };
    let (mode, flags) = (libc::SECCOMP_SET_MODE_FILTER, libc::SECCOMP_FILTER_FLAG_NEW_LISTENER);
    let (mut space, fd_bytes) = ([0_u64; 4], size_of::<RawFd>() as u32);
    // SAFETY: All pointers refer to live local values. `space` is aligned, and holds a header and one descriptor.
    unsafe {
        let listener =
            Errno::result(libc::syscall(libc::SYS_seccomp, mode, flags, &raw const program))? as RawFd;
        let mut message: libc::msghdr = std::mem::zeroed();
        message.msg_control = space.as_mut_ptr().cast();
        message.msg_controllen = libc::CMSG_SPACE(fd_bytes) as _;
        let header = libc::CMSG_FIRSTHDR(&raw const message);
        (*header).cmsg_level = libc::SOL_SOCKET;
        (*header).cmsg_type = libc::SCM_RIGHTS;
        (*header).cmsg_len = libc::CMSG_LEN(fd_bytes) as _;
        libc::CMSG_DATA(header).cast::<RawFd>().write_unaligned(listener);
        Ok(libc::sendmsg(socket, &raw const message, 0) >= 0)
    }
}
