//! Hosts that can be rebooted. The reboot command only writes to a file. The test then kills the daemon, and starts it with another
//! boot id.

use std::fs::{self, OpenOptions};
use std::path::Path;
use std::process::{Command, Stdio};

use super::Daemon;

/// Runs a program with another boot id, which other processes do not see.
const OTHER_BOOT: &str = r#"mount --bind "$1" /proc/sys/kernel/random/boot_id && shift && exec "$@""#;
/// Counts its runs, and fails while the file `broken` exists.
const COMMAND: &str =
    r#"echo >> "$0/reboots"; if [ -e "$0/broken" ]; then echo "Access denied" >&2; exit 4; fi"#;

impl Daemon {
    /// Three voters, of which those in `allowed` allow reboots.
    pub async fn three_rebootable(allowed: &[&str]) -> Vec<Self> {
        let configure = |daemon: &Self| {
            let file = daemon.data_dir().join("holmd.toml");
            let (enabled, dir) = (allowed.contains(&daemon.name.as_str()), daemon.path().display());
            let settings = fs::read_to_string(&file).expect("the node has settings");
            let section =
                format!("\n[reboot]\nenabled = {enabled}\ncommand = ['sh', '-c', '{COMMAND}', '{dir}']\n");
            fs::write(file, settings + &section).expect("the settings can be written");
        };
        Self::three_configured(|_| {}, configure).await
    }

    /// Three voters that power their hosts off, which counts as a reboot. `more` returns further settings for a node's name.
    pub async fn three_with_power_off(more: impl Fn(&str) -> String) -> Vec<Self> {
        let configure = |daemon: &Self| {
            let (file, dir) = (daemon.data_dir().join("holmd.toml"), daemon.path().display());
            let settings = fs::read_to_string(&file).expect("the node has settings");
            let section =
                format!("\n[shutdown]\nenabled = true\ncommand = ['sh', '-c', '{COMMAND}', '{dir}']\n");
            fs::write(file, settings + &section + &more(&daemon.name)).expect("the settings can be written");
        };
        Self::three_configured(|_| {}, configure).await
    }

    /// Restarts the daemon with one more environment variable.
    pub async fn restart_with(&mut self, name: &str, value: &Path) {
        self.restart_with_all(&[(name, value)]).await;
    }

    pub async fn restart_with_all(&mut self, variables: &[(&str, &Path)]) {
        self.stop();
        let log =
            OpenOptions::new().append(true).open(self.process.log_file()).expect("the daemon has a log");
        let mut command = self.process.run_command();
        self.process.start_as(command.envs(variables.iter().copied()).stderr(log)).expect("holmd can be run");
        self.is_up().await;
    }

    /// Waits until the node has a condition, or no longer has it.
    pub async fn until_condition(&self, name: &str, is_present: bool) {
        let is_reached = async |daemon: &Self| {
            let node = daemon.try_get(&format!("/v1/nodes/{}", daemon.name)).await?.json;
            (node["conditions"].as_object()?.contains_key(name) == is_present).then_some(())
        };
        self.until(&format!("{name} is reported: {is_present}"), is_reached).await;
    }

    /// How often the daemon has run its reboot command.
    pub fn reboots(&self) -> usize {
        fs::read(self.path().join("reboots")).map_or(0, |lines| lines.len())
    }

    pub fn break_reboot_command(&self) {
        fs::write(self.path().join("broken"), "").expect("a file can be made");
    }

    /// Starts the killed daemon with a new boot id, which needs root.
    pub fn boot(&mut self) {
        let boot_id = self.path().join(format!("boot-{}", uuid::Uuid::new_v4()));
        fs::write(&boot_id, format!("{}\n", uuid::Uuid::new_v4())).expect("a file can be made");
        let run = self.process.run_command();
        let log =
            || OpenOptions::new().append(true).open(self.process.log_file()).expect("the daemon has a log");
        let mut command = Command::new("unshare");
        command.args(["--mount", "--propagation", "private", "sh", "-c", OTHER_BOOT, "sh"]).arg(boot_id);
        command.arg(run.get_program()).args(run.get_args());
        command.envs(run.get_envs().filter_map(|(name, value)| Some((name, value?))));
        command.stdin(Stdio::null()).stdout(log()).stderr(log());
        self.process.start_as(&mut command).expect("holmd can be run");
    }
}
