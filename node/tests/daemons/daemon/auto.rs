//! Hosts with `hypervisor.kind = "auto"`, whose hypervisor is the stand-in VMM and can be removed.

use std::ffi::OsStr;
use std::fs::{self, OpenOptions};
use std::process::{Command, Stdio};

use holm_harness::binary;

use super::Daemon;

impl Daemon {
    /// Makes a node by `holmd` with `words`, and starts it.
    pub async fn auto(name: &str, words: &[&str], has_hypervisor: bool) -> Self {
        let mut daemon = Self::unmade(name);
        daemon.process.prepare(words).expect("the node can be made");
        let file = daemon.data_dir().join("holmd.toml");
        let section = format!("[hypervisor]\nbinary = '{}'", daemon.path().join("vmm").display());
        let settings = fs::read_to_string(&file).expect("the node has settings");
        fs::write(file, settings.replace("[hypervisor]", &section)).expect("the settings can be written");
        if has_hypervisor {
            daemon.install_hypervisor();
        }
        daemon.start_auto().await;
        daemon
    }

    pub fn install_hypervisor(&self) {
        let program = binary::stand_in_vmm().expect("the stand-in is built");
        std::os::unix::fs::symlink(program, self.path().join("vmm")).expect("a link can be made");
    }

    pub fn remove_hypervisor(&self) {
        fs::remove_file(self.path().join("vmm")).expect("the host has a hypervisor");
    }

    pub async fn start_auto(&mut self) {
        let run = self.process.run_command();
        let log = OpenOptions::new().create(true).append(true).open(self.process.log_file());
        let mut command = Command::new(run.get_program());
        command.args(run.get_args().map(|word| if word == "simulated" { OsStr::new("auto") } else { word }));
        command.envs(run.get_envs().filter_map(|(name, value)| Some((name, value?))));
        command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(log.expect("a log can be made"));
        self.process.start_as(&mut command).expect("holmd can be run");
        self.is_up().await;
    }
}
