//! Sends a signal and waits for its effect.
//!
//! `kill(2)` returns once the signal is queued. On a busy machine, a daemon can still answer a request after `SIGSTOP`, and
//! still hold its ports and locks after `SIGKILL`.

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use crate::{PATIENCE, until};

/// Returns after `SIGSTOP` when all threads have stopped, after `SIGKILL` when all have ended, and otherwise at once.
///
/// # Panics
/// When the process does not exist, or the signal has no effect within [`PATIENCE`].
#[track_caller]
pub fn send_signal(pid: Pid, signal: Signal) {
    assert_eq!(kill(pid, signal), Ok(()), "cannot send {signal} to process {pid}");
    let final_states = match signal {
        Signal::SIGSTOP => "TtZX",
        Signal::SIGKILL => "ZX",
        _ => return,
    };
    until(&format!("{signal} takes effect in process {pid}"), PATIENCE, || {
        thread_states(pid).iter().all(|state| final_states.contains(*state))
    });
}

/// The state of each thread that still exists, as a letter of `proc(5)`.
fn thread_states(pid: Pid) -> Vec<char> {
    let Ok(threads) = procfs::process::Process::new(pid.as_raw()).and_then(|process| process.tasks()) else {
        return Vec::new();
    };
    threads.flatten().filter_map(|thread| thread.stat().ok()).map(|stat| stat.state).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn signals_have_taken_effect_on_return() {
        for _ in 0..20 {
            let mut child = std::process::Command::new("sleep").arg("600").spawn().unwrap();
            let pid = Pid::from_raw(i32::try_from(child.id()).unwrap());
            let states = [Signal::SIGSTOP, Signal::SIGKILL].map(|signal| {
                send_signal(pid, signal);
                thread_states(pid)
            });
            child.wait().unwrap();
            assert_eq!(states, [['T'], ['Z']]);
        }
    }
}
