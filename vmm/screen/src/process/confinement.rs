//! The limits that the process sets for itself. It can then only use the descriptors that it has or receives.

use std::collections::BTreeMap;
use std::io::{self, Write};

use libc::c_long;
use nix::sys::resource::{Resource, setrlimit};
use seccompiler::{
    BackendError, BpfProgram, SeccompAction, SeccompCmpArgLen, SeccompCmpOp, SeccompCondition, SeccompFilter,
    SeccompRule,
};

use super::usbfs;

/// The limit of the heap and the stacks. The pixels and the guest's memory do not count.
pub const MEMORY_LIMIT_BYTES: u64 = 32 << 20;
const PANIC_EXIT_CODE: i32 = 101;

const ALLOWED: &[c_long] = &[
    libc::SYS_accept4,
    libc::SYS_brk,
    libc::SYS_clock_gettime,
    libc::SYS_close,
    libc::SYS_exit,
    libc::SYS_exit_group,
    libc::SYS_futex,
    libc::SYS_getpid,
    libc::SYS_getrandom,
    libc::SYS_gettid,
    libc::SYS_madvise,
    libc::SYS_mremap,
    libc::SYS_munmap,
    libc::SYS_ppoll,
    libc::SYS_pread64,
    libc::SYS_pwrite64,
    libc::SYS_read,
    libc::SYS_recvfrom,
    libc::SYS_recvmsg,
    libc::SYS_restart_syscall,
    libc::SYS_rt_sigaction,
    libc::SYS_rt_sigprocmask,
    libc::SYS_rt_sigreturn,
    libc::SYS_sched_getaffinity,
    libc::SYS_sched_yield,
    libc::SYS_sendmmsg,
    libc::SYS_sendmsg,
    libc::SYS_sendto,
    libc::SYS_shutdown,
    libc::SYS_sigaltstack,
    libc::SYS_timer_settime,
    libc::SYS_write,
    libc::SYS_writev,
];
/// Calls that are allowed if the argument with this index compares as given.
const RESTRICTED: [(c_long, u8, SeccompCmpOp, i32); 6] = [
    (libc::SYS_fallocate, 1, SeccompCmpOp::Eq, libc::FALLOC_FL_PUNCH_HOLE | libc::FALLOC_FL_KEEP_SIZE),
    // Debug builds check a descriptor before they close it. Other commands can direct signals to other processes.
    (libc::SYS_fcntl, 1, SeccompCmpOp::Eq, libc::F_GETFD),
    (libc::SYS_mmap, 2, SeccompCmpOp::MaskedEq(libc::PROT_EXEC as u64), 0),
    (libc::SYS_mprotect, 2, SeccompCmpOp::MaskedEq(libc::PROT_EXEC as u64), 0),
    // From version 2.39, glibc can name its mappings.
    (libc::SYS_prctl, 0, SeccompCmpOp::Eq, libc::PR_SET_VMA),
    (libc::SYS_setsockopt, 2, SeccompCmpOp::Eq, libc::SO_SNDTIMEO),
];
/// These fail without ending the process, because allocators try to read settings from `/proc` and `/sys`.
const REFUSED: &[c_long] = &[
    #[cfg(target_arch = "x86_64")]
    libc::SYS_open,
    libc::SYS_openat,
];

pub fn limit_process() -> io::Result<()> {
    // Without one of its threads, the process would block the guest. The supervisor starts a new one.
    std::panic::set_hook(Box::new(|panic| {
        let _ = writeln!(io::stderr(), "The screen process {panic}");
        // SAFETY: a plain system call.
        unsafe { libc::_exit(PANIC_EXIT_CODE) }
    }));
    // A core dump would contain the guest's memory, and block the guest while it is written.
    // This also keeps the VMM, which has the same user, from tracing the process.
    nix::sys::prctl::set_dumpable(false)?;
    // By default, glibc raises this threshold. The compressors of past viewers then fragment the heap.
    #[cfg(target_env = "gnu")]
    // SAFETY: the process has only one thread so far.
    unsafe {
        libc::mallopt(libc::M_MMAP_THRESHOLD, 128 << 10);
    }
    Ok(setrlimit(Resource::RLIMIT_DATA, MEMORY_LIMIT_BYTES, MEMORY_LIMIT_BYTES)?)
}

/// Applies to all threads. Any other system call kills the process.
pub fn filter_system_calls() -> io::Result<()> {
    let install = || filters()?.iter().try_for_each(|filter| seccompiler::apply_filter_all_threads(filter));
    install().map_err(|error| io::Error::other(format!("cannot install the seccomp filter: {error}")))
}

/// The kernel takes the stricter result of the two.
fn filters() -> Result<[BpfProgram; 2], BackendError> {
    let always = |calls: &[c_long]| BTreeMap::from_iter(calls.iter().map(|call| (*call, Vec::new())));
    let mut known = always(&[ALLOWED, REFUSED].concat());
    for (call, index, comparison, value) in RESTRICTED {
        let condition = SeccompCondition::new(index, SeccompCmpArgLen::Dword, comparison, value as u64)?;
        known.insert(call, vec![SeccompRule::new(vec![condition])?]);
    }
    let is_request = |number| {
        SeccompCondition::new(1, SeccompCmpArgLen::Dword, SeccompCmpOp::Eq, u64::from(number as u32))
    };
    let requests = usbfs::REQUESTS.into_iter().map(|number| SeccompRule::new(vec![is_request(number)?]));
    known.insert(libc::SYS_ioctl, requests.collect::<Result<_, _>>()?);
    let compile = |calls, listed, others| {
        BpfProgram::try_from(SeccompFilter::new(calls, others, listed, std::env::consts::ARCH.try_into()?)?)
    };
    Ok([
        compile(always(REFUSED), SeccompAction::Errno(libc::EACCES as u32), SeccompAction::Allow)?,
        compile(known, SeccompAction::Allow, SeccompAction::KillProcess)?,
    ])
}

#[cfg(test)]
mod tests {
    use std::os::unix::process::ExitStatusExt;
    use std::process::Command;

    use nix::sys::signal::kill;
    use nix::unistd::getpid;

    use super::*;

    const ATTEMPT: &str = "HOLM_TEST_CONFINED";

    fn attempt(name: &str) -> ! {
        limit_process().unwrap();
        filter_system_calls().unwrap();
        let is_refused = match name {
            "file" => std::fs::File::open("/dev/null").is_err(),
            "memory" => std::hint::black_box(&mut Vec::<u8>::new()).try_reserve(128 << 20).is_err(),
            "socket" => std::os::unix::net::UnixDatagram::unbound().is_err(),
            "signal" => kill(getpid(), None).is_err(),
            // SAFETY: the request has no argument.
            "ioctl" => (unsafe { libc::ioctl(0, libc::FIOCLEX) }) < 0,
            "thread" => std::thread::Builder::new().spawn(|| ()).is_err(),
            _ => std::panic::catch_unwind(|| panic!("planted")).is_err(),
        };
        std::process::exit(if is_refused { 7 } else { 0 })
    }

    #[test]
    fn forbidden_actions_fail_or_end_the_process() {
        if let Ok(name) = std::env::var(ATTEMPT) {
            attempt(&name);
        }
        let outcome = |name| {
            let mut test = Command::new(std::env::current_exe().unwrap());
            test.arg("forbidden_actions_fail_or_end_the_process").env(ATTEMPT, name).output().unwrap().status
        };
        assert_eq!(["file", "memory", "panic"].map(|name| outcome(name).code()), [7, 7, 101].map(Some));
        assert_eq!(
            ["socket", "signal", "thread", "ioctl"].map(|name| outcome(name).signal()),
            [Some(libc::SIGSYS); 4]
        );
    }
}
