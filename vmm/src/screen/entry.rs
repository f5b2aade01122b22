//! `holmd-shim screen`. The process confines itself, because it could not load its libraries in an empty root directory.

use std::ffi::{CStr, OsString};
use std::io::Write;
use std::path::PathBuf;
use std::process::ExitCode;

use nix::sys::prctl;
use nix::sys::signal::Signal;
use nix::unistd::getppid;

use crate::confinement::enter_empty_jail;
use crate::host::VmmUser;

/// The first argument with which a shim starts its own program as the screen's process.
pub const MODE: &str = "screen";
pub const PROCESS_NAME: &CStr = c"holm-screen";
const USAGE: &str = "this program is started by holmd and is not for manual use";

/// The command line of the process.
#[derive(Debug, PartialEq, Eq)]
pub struct Confinement {
    /// The VM's run directory, which a confined process covers with its root directory.
    pub run_dir: PathBuf,
    /// Without a user, only seccomp confines the process.
    pub user: Option<VmmUser>,
}

impl Confinement {
    pub fn to_command_line(&self) -> Vec<OsString> {
        let ids = self.user.iter().flat_map(|user| [user.uid, user.gid]);
        let mut words = vec![OsString::from(MODE), self.run_dir.clone().into()];
        words.extend(ids.map(|id| OsString::from(id.to_string())));
        words
    }

    fn parse(args: &[OsString]) -> Option<Self> {
        let id = |word: &OsString| word.to_str()?.parse::<u32>().ok();
        let (run_dir, user) = match args {
            [run_dir] => (PathBuf::from(run_dir), None),
            [run_dir, uid, gid] => (PathBuf::from(run_dir), Some(VmmUser { uid: id(uid)?, gid: id(gid)? })),
            _ => return None,
        };
        run_dir.is_absolute().then_some(Self { run_dir, user })
    }

    fn enter(&self) -> Result<(), String> {
        let shim = getppid();
        // The shim's protection from the OOM killer is inherited. A host that forbids this write has not granted it.
        let _ = std::fs::write("/proc/self/oom_score_adj", "0");
        if let Some(user) = self.user {
            enter_empty_jail(&self.run_dir, user)?;
        }
        prctl::set_name(PROCESS_NAME)
            // A change of user clears this signal.
            .and_then(|()| prctl::set_pdeathsig(Signal::SIGKILL))
            .map_err(|error| format!("cannot tie the process to its shim: {error}"))?;
        if getppid() == shim { Ok(()) } else { Err("the shim has ended".to_owned()) }
    }
}

/// Serves one screen. `args` follow [`MODE`]. The process must have one thread.
pub fn main(args: &[OsString]) -> ExitCode {
    match Confinement::parse(args).ok_or_else(|| USAGE.to_owned()).and_then(|it| it.enter()) {
        Ok(()) => holm_screen::process::main(),
        Err(why) => {
            let _ = writeln!(std::io::stderr(), "{why}");
            ExitCode::FAILURE
        }
    }
}
