//! Network namespaces without names: they end with the test, even if it is killed.

use std::fs::File;
use std::os::fd::AsRawFd;
use std::os::unix::process::CommandExt;
use std::process::{Command, Output};
use std::sync::Arc;
use std::time::Duration;

use holm_testing::{Wait, missing_program, skip};
use nix::sched::{CloneFlags, setns, unshare};

/// Longest wait for something that has to happen: long enough for a busy machine, and hardly ever reached.
pub const PATIENCE: Duration = Duration::from_secs(30);

/// Waits until the condition holds, and fails the test if that takes too long.
#[track_caller]
pub fn until(what: &str, condition: impl FnMut() -> bool) {
    holm_testing::until(what, PATIENCE, condition);
}

/// A host of the test, in a network namespace of its own.
#[derive(Clone)]
pub struct Namespace(Arc<File>);

impl Namespace {
    pub fn new() -> Self {
        let make = || {
            unshare(CloneFlags::CLONE_NEWNET).expect("a network namespace");
            File::open("/proc/thread-self/ns/net").expect("the namespace of this thread")
        };
        let namespace = Self(Arc::new(std::thread::spawn(make).join().expect("the thread ends")));
        // A new namespace copies settings of the machine.
        namespace.sh("ip link set lo up; echo 0 > /proc/sys/net/ipv4/ip_forward");
        namespace
    }

    /// Runs `work` on a thread of this host.
    pub fn run<T: Send>(&self, work: impl FnOnce() -> T + Send) -> T {
        std::thread::scope(|scope| {
            let thread = scope.spawn(|| {
                setns(&*self.0, CloneFlags::CLONE_NEWNET).expect("enter the namespace");
                work()
            });
            thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
        })
    }

    /// Prepares a program that runs on this host.
    pub fn command(&self, program: &str) -> Command {
        let (mut command, namespace) = (Command::new(program), Arc::clone(&self.0));
        let enter = move || setns(&*namespace, CloneFlags::CLONE_NEWNET).map_err(Into::into);
        // SAFETY: between fork and exec there is one system call.
        unsafe { command.pre_exec(enter) };
        command
    }

    fn output(&self, script: &str) -> Output {
        self.command("sh").args(["-ec", script]).output().expect("a shell starts")
    }

    /// Runs a shell script, which has to succeed, and returns its output.
    #[track_caller]
    pub fn sh(&self, script: &str) -> String {
        let output = self.output(script);
        let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
        assert!(output.status.success(), "{script}: {}{}", text(&output.stdout), text(&output.stderr));
        text(&output.stdout)
    }

    pub fn succeeds(&self, script: &str) -> bool {
        let output = self.output(script);
        // Otherwise a missing `ping` would prove that a host is cut off.
        assert_ne!(output.status.code(), Some(127), "name the program in `is_possible`: {output:?}");
        output.status.success()
    }

    /// Whether one ping of `address` gets an answer within `seconds`.
    fn pings(&self, address: &str, seconds: u64) -> bool {
        self.succeeds(&format!("ping -n -c 1 -W {seconds} {address}"))
    }

    /// Whether a ping of `address` gets an answer. Some frames pass through threads of the tests and may be late, so it
    /// tries again.
    pub fn reaches(&self, address: &str) -> bool {
        let mut wait = Wait::up_to(PATIENCE);
        while !self.pings(address, 1) {
            if !wait.pause() {
                return false;
            }
        }
        true
    }

    /// Whether the very first ping of `address` gets an answer, however late.
    pub fn reaches_at_once(&self, address: &str) -> bool {
        self.pings(address, PATIENCE.as_secs())
    }

    /// Whether a ping of `address` gets no answer.
    pub fn is_cut_off_from(&self, address: &str) -> bool {
        !self.pings(address, 1)
    }

    /// Connects two hosts by a cable.
    pub fn connect(&self, interface: &str, other: &Self, its_interface: &str) {
        let path = format!("/proc/{}/fd/{}", std::process::id(), other.0.as_raw_fd());
        self.sh(&format!(
            "ip link add {interface} type veth peer name {its_interface} netns {path}; ip link set {interface} up"
        ));
        other.sh(&format!("ip link set {its_interface} up"));
    }
}

/// Whether a test that runs `ip` and `programs` can run here. Reports why not.
pub fn is_possible(test: &str, programs: &[&str]) -> bool {
    let why = if !nix::unistd::geteuid().is_root() {
        "needs root".to_owned()
    } else if let Some(reason) = missing_program(&[&["ip"], programs].concat()) {
        reason
    } else if std::thread::spawn(|| unshare(CloneFlags::CLONE_NEWNET)).join().is_ok_and(|made| made.is_err())
    {
        "no network namespace can be made".to_owned()
    } else {
        return true;
    };
    skip(test, why);
    false
}
