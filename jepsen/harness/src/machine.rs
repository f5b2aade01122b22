//! A machine on which nothing of Holm is installed, as a new user finds it: a network of its own, and own folders where programs,
//! units and data go. Whatever is typed there runs as it stands in a manual. All its processes end with it.

use std::io::{Read, Write};
use std::os::unix::fs::PermissionsExt;
use std::os::unix::net::UnixDatagram;
use std::path::{Path, PathBuf};
use std::process::{Child, ChildStdin, Command, Stdio};

use anyhow::{Context, Result, ensure};

/// Folders of the machine, and where a user sees them.
const FOLDERS: [(&str, &str); 4] = [
    ("bin", "/usr/local/bin"),
    ("share", "/usr/local/share"),
    ("units", "/etc/systemd/system"),
    ("lib", "/var/lib"),
];

/// Script of the machine's first process, with which all others end. It lives until its standard input is closed. The data of Holm
/// is on a disk of the machine's own, since that of the host may be full.
const BOOT: &str = r#"
mount -t tmpfs run /run && mkdir -p /run/systemd/system || exit
while [ $# -gt 0 ]; do mount --bind "$1" "$2" || exit; shift 2; done
mkdir -p /var/lib/holm && mount -t tmpfs -o size=64g disk /var/lib/holm || exit
echo up; exec cat
"#;

/// A running machine.
#[derive(Debug)]
pub struct Machine {
    dir: PathBuf,
    /// Kept open while the machine runs.
    power: Option<ChildStdin>,
    first: Child,
}

impl Machine {
    /// Why there can be no such machines here; none if there can.
    pub fn missing() -> Option<String> {
        let folder = FOLDERS.iter().find(|(_, seen)| !Path::new(seen).is_dir());
        folder.map(|(_, seen)| format!("there is no folder {seen}"))
    }

    /// Starts a machine in the network namespace `network`, with its files in the new folder `dir`.
    ///
    /// # Errors
    /// When a step fails.
    pub fn start(network: &Path, dir: &Path) -> Result<Self> {
        for folder in ["bin", "share", "units", "lib", "home", "tools"] {
            std::fs::create_dir_all(dir.join(folder))?;
        }
        let systemctl = dir.join("tools/systemctl");
        std::fs::write(&systemctl, include_str!("systemctl.sh"))?;
        std::fs::set_permissions(&systemctl, std::fs::Permissions::from_mode(0o755))?;
        report_readiness(&dir.join("lib"))?;

        let mut command = Command::new("nsenter");
        command.arg(format!("--net={}", network.display()));
        command.args(["--", "unshare", "--mount", "--propagation", "private", "--pid", "--fork"]);
        command.args(["--kill-child", "--mount-proc", "--", "sh", "-c", BOOT, "sh"]);
        for (folder, seen) in FOLDERS {
            command.arg(dir.join(folder)).arg(seen);
        }
        let mut first = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn()?;
        let power = first.stdin.take();
        let mut up = [0; 3];
        let stdout = first.stdout.as_mut().context("its output is piped")?;
        stdout.read_exact(&mut up).context("the machine does not start")?;
        Ok(Self { dir: dir.to_owned(), power, first })
    }

    /// Runs `line` in a shell of root in the folder `at`, and types `input`. Returns what it prints to standard output.
    ///
    /// # Errors
    /// When the command fails; with its error message.
    pub fn type_in(&self, at: &Path, line: &str, input: &str) -> Result<String> {
        let of = format!("/proc/{}/ns", self.first.id());
        let mut command = Command::new("nsenter");
        command
            .args([format!("--net={of}/net"), format!("--mount={of}/mnt")])
            .arg(format!("--pid={of}/pid_for_children"))
            .arg(format!("--wdns={}", at.display()))
            .args(["--", "sh", "-ec", line])
            .env_clear()
            .env("HOME", self.dir.join("home"))
            .env("USER", "root")
            .env("HOLMD_SIMULATE_DISKS", "true")
            .env(
                "PATH",
                format!("{}:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", self.dir.join("tools").display()),
            )
            // No guest runs: it would have to be told of its host's network.
            .env("HOLMD_HYPERVISOR", "simulated");
        let output = self.dir.join("output");
        // A file, because programs that go on would keep a pipe open.
        let printed = std::fs::File::create(&output)?;
        let errors = std::fs::File::create(self.dir.join("errors"))?;
        let mut child = command.stdin(Stdio::piped()).stdout(printed).stderr(errors).spawn()?;
        let mut stdin = child.stdin.take().context("its input is piped")?;
        // A command that asks for nothing may have ended.
        let _ = stdin.write_all(input.as_bytes());
        drop(stdin);
        let status = child.wait()?;
        let (output, errors) =
            (std::fs::read_to_string(output)?, std::fs::read_to_string(self.dir.join("errors"))?);
        ensure!(status.success(), "`{line}` failed ({status}):\n{output}{errors}");
        Ok(output)
    }

    /// What a service of the machine has logged.
    pub fn log(&self, unit: &str) -> String {
        std::fs::read_to_string(self.dir.join("lib").join(format!("{unit}.log"))).unwrap_or_default()
    }
}

impl Machine {
    /// Ends every process of the machine at once.
    pub fn power_off(&mut self) {
        drop(self.power.take());
        let _ = self.first.wait();
    }
}

impl Drop for Machine {
    fn drop(&mut self) {
        self.power_off();
    }
}

/// Makes the socket by which a service says that it is ready, and the file `is-ready` when it does.
fn report_readiness(folder: &Path) -> Result<()> {
    let socket = UnixDatagram::bind(folder.join("notify"))?;
    let file = folder.join("is-ready");
    std::thread::spawn(move || {
        let mut message = [0; 4096];
        while let Ok(length) = socket.recv(&mut message) {
            let message = String::from_utf8_lossy(&message[..length]).into_owned();
            if message.lines().any(|line| line == "READY=1") {
                return std::fs::write(&file, "");
            }
        }
        Ok(())
    });
    Ok(())
}
