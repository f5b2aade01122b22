//! Counts the crashes of a release. Its daemon does that itself, because the package can be 0.5.0, which counts nothing.
//!
//! A crashing process appends one byte to a file. A power cut and `SIGKILL` run no code, so they never count.

use std::ffi::{c_int, c_void};
use std::fs::{self, File};
use std::io::Write;
use std::os::unix::fs::OpenOptionsExt;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, Ordering::SeqCst};
use std::time::Duration;

use nix::libc;
use nix::sys::signal::{SaFlags, SigAction, SigHandler, SigSet, Signal, sigaction};

use crate::error::{Error, failed};
use crate::host::{if_present, replace};
use crate::installation::Installation;
use crate::trial::Moment;

/// From this count, a release tries to fall back.
pub const LIMIT: u64 = 3;
/// A daemon that has run for this long is not in a loop, and resets the count.
const STABLE: Duration = Duration::from_secs(600);
/// In the directory of a release.
const COUNT: &str = "crashes";
/// In the directory of a release: the boot in which it was executed, until its own code runs.
const STARTING: &str = "starting";
/// `SIGBUS` is absent, because a failing disk causes it.
const SIGNALS: [Signal; 4] = [Signal::SIGSEGV, Signal::SIGABRT, Signal::SIGILL, Signal::SIGFPE];

struct Counter {
    file: File,
    /// A forked child inherits the handlers.
    pid: u32,
    is_excused: fn() -> bool,
}

static COUNTER: OnceLock<Counter> = OnceLock::new();
static IS_DONE: AtomicBool = AtomicBool::new(false);
/// The standard library's handler of `SIGSEGV`, which explains a stack overflow.
static OVERFLOW: OnceLock<extern "C" fn(c_int, *mut libc::siginfo_t, *mut c_void)> = OnceLock::new();

impl Installation {
    pub fn crashes(&self, release: &str) -> u64 {
        fs::metadata(self.file(release, COUNT)).map_or(0, |file| file.len())
    }

    fn counter(&self, release: &str) -> Result<File, Error> {
        let path = self.file(release, COUNT);
        File::options().create(true).append(true).mode(0o600).open(&path).map_err(failed("open", &path))
    }

    pub(crate) fn forget_crashes(&self, release: &str) -> Result<(), Error> {
        self.counter(release)?.set_len(0).map_err(failed("empty", &self.file(release, COUNT)))
    }

    /// For the packaged daemon, before it executes `release`. Counts the previous start if that ended before it could count.
    pub fn note_start(&self, release: &str) -> Result<(), Error> {
        let (path, boot) = (self.file(release, STARTING), Moment::now()?.boot);
        if fs::read_to_string(&path).is_ok_and(|found| found == boot) {
            return self
                .counter(release)?
                .write_all(b"x")
                .map_err(failed("write", &self.file(release, COUNT)));
        }
        replace(&path, boot.as_bytes(), false)
    }

    /// Counts the end of this process as a crash of `release`, unless it follows [`end_in_order`] or `is_excused` returns true.
    /// A signal handler calls that function.
    pub fn count_own_crash(&self, release: &str, is_excused: fn() -> bool) -> Result<(), Error> {
        let starting = self.file(release, STARTING);
        if_present(fs::remove_file(&starting)).map_err(failed("remove", &starting))?;
        let (file, path) = (self.counter(release)?, self.file(release, COUNT));
        let counter = COUNTER.get_or_init(|| Counter { file, pid: std::process::id(), is_excused });
        let reset = move || {
            std::thread::sleep(STABLE);
            counter.file.set_len(0)
        };
        std::thread::Builder::new().name(COUNT.to_owned()).spawn(reset).map_err(failed("watch", &path))?;
        let flags = SaFlags::SA_ONSTACK | SaFlags::SA_RESETHAND;
        let action = SigAction::new(SigHandler::SigAction(on_signal), flags, SigSet::empty());
        for signal in SIGNALS {
            // SAFETY: the handler uses only atomics and system calls that are allowed there.
            let before = unsafe { sigaction(signal, &action) }.expect("these signals can be caught");
            if let (Signal::SIGSEGV, SigHandler::SigAction(handler)) = (signal, before.handler()) {
                OVERFLOW.get_or_init(|| handler);
            }
        }
        // SAFETY: the function takes nothing and never unwinds.
        unsafe { libc::atexit(count) };
        Ok(())
    }
}

/// Declares that the daemon was stopped, or that it ends because of a fault of its host.
pub fn end_in_order() {
    IS_DONE.store(true, SeqCst);
}

extern "C" fn count() {
    let own = COUNTER.get().filter(|it| it.pid == std::process::id() && !(it.is_excused)());
    if let Some(mut file) = own.filter(|_| !IS_DONE.swap(true, SeqCst)).map(|it| &it.file) {
        // A disk that accepts no writes allows no fallback either.
        _ = file.write_all(b"x");
    }
}

extern "C" fn on_signal(signal: c_int, info: *mut libc::siginfo_t, context: *mut c_void) {
    count();
    if let Some(explain) = OVERFLOW.get().filter(|_| signal == libc::SIGSEGV) {
        explain(signal, info, context);
    }
    // SAFETY: `raise` is allowed in a handler. The default action is in force again, and ends the process.
    unsafe { libc::raise(signal) };
}
