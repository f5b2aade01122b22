//! A host with its own kernel, which is Debian's User-Mode Linux. That kernel has DRBD and needs no KVM.
//!
//! The host sees this machine's files read-only, and `uml/init.sh` makes it look like an ordinary Debian host. A power cut
//! kills its kernel, which loses the page cache. The volatile cache of a drive is not simulated.

mod faults;

use std::fs::{self, File};
use std::net::{Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus};
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use holm_testing::find_program;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use tokio::io::{AsyncReadExt, AsyncWriteExt};

use crate::client::{Client, Endpoint};
use crate::netns::{self, Network, TAP};
use crate::wait::wait_for;
use crate::{address, binary, http, process, real};

/// The terminal of a host that appends to the site's report file.
pub const REPORT_TERMINAL: &str = "/dev/tty1";
/// The mount point of the disk for the VMs' files. Raft's data is on another disk.
pub const VM_ROOT: &str = "/var/lib/holm/vms";
const KERNEL: &str = "linux.uml";
/// The port on which `init.sh` serves shells.
const SHELL_PORT: u16 = 7000;
const DISK_BYTES: u64 = 8 << 30;
/// The time limit for a boot or a command. A busy machine slows an emulated host down a lot.
const LIMIT: Duration = Duration::from_secs(150);

/// Why such hosts cannot run here, if they cannot.
pub fn missing() -> Option<String> {
    let programs = [
        (KERNEL, "user-mode-linux"),
        ("drbdsetup", "drbd-utils"),
        ("modprobe", "kmod"),
        ("dmsetup", "dmsetup"),
        ("socat", "socat"),
        ("mkfs.ext4", "e2fsprogs"),
    ];
    let absent = programs.into_iter().find(|(program, _)| find_program(program).is_none());
    Network::missing()
        .or_else(|| absent.map(|(_, package)| format!("{package} is not installed")))
        .or_else(|| (!Path::new("/dev/net/tun").exists()).then(|| "needs /dev/net/tun".to_owned()))
        .or_else(unsupported_processor)
}

/// AMX enlarges the registers beyond the buffer of Debian 12's kernel, which then cannot run any process. This boots the kernel
/// to find out. Any other failure is left to the test.
fn unsupported_processor() -> Option<String> {
    fs::read_to_string("/proc/cpuinfo").ok().filter(|flags| flags.contains("amx_tile"))?;
    let dir = tempfile::tempdir().ok()?;
    // The kernel does not exit after its panic.
    let boot = Command::new("timeout")
        .args(["-s", "KILL", "15", "unshare", "--pid", "--fork", "--kill-child", KERNEL, "mem=64M"])
        .arg(format!("uml_dir={}", dir.path().display()))
        .args(["init=/bin/true", "root=/dev/root", "rootfstype=hostfs", "ro"])
        .args(["con=null", "ssl=null", "con0=null,fd:1"])
        .output()
        .ok()?;
    String::from_utf8_lossy(&[boot.stdout, boot.stderr].concat())
        .contains("ptrace set fp regs failed")
        .then(|| "this User-Mode Linux cannot run on a processor with AMX".to_owned())
}

/// Installs the programs that all hosts in the directory `site` share. Their VMM is `stand-in-vmm`.
pub(crate) fn install(site: &Path) -> Result<()> {
    let bin = site.join("bin");
    let scripts =
        [("init", include_str!("uml/init.sh")), ("start-holmd", include_str!("uml/start-holmd.sh"))];
    fs::create_dir(&bin)?;
    for (name, script) in scripts {
        fs::write(bin.join(name), script)?;
    }
    binary::copy(&binary::holmd()?, &bin.join("holmd"))?;
    binary::copy(&binary::stand_in_vmm()?, &bin.join(real::VMM))?;
    // The VMM runs as another user.
    netns::call(Command::new("chmod").args(["-R", "755"]).arg(bin)).map(drop)
}

/// One host. Dropping it cuts its power.
#[derive(Debug)]
pub struct Host {
    pub name: String,
    pub address: Ipv4Addr,
    /// Its number in the network.
    node: usize,
    site: PathBuf,
    /// The namespace from which the harness connects. No fault applies to it.
    clients: &'static Path,
    /// The parent of the kernel, while the host has power.
    child: Option<Child>,
}

impl Host {
    /// Creates the host's directory, disks and network device.
    pub(crate) fn new(site: &Path, network: &Network, node: usize) -> Result<Self> {
        let clients = Box::leak(network.path(network.clients()).into_boxed_path());
        let (name, address) = (format!("n{}", node + 1), network.address(node));
        let host = Self { name, address, node, site: site.to_owned(), clients, child: None };
        fs::create_dir(host.dir())?;
        for disk in host.disks() {
            File::create(&disk)?.set_len(DISK_BYTES)?;
            let options = "-qF -b4096 -m0 -N4096 -J size=16 -E lazy_itable_init=0,lazy_journal_init=1";
            netns::call(Command::new("mkfs.ext4").args(options.split(' ')).arg(disk))?;
        }
        network.add_tap(node)?;
        Ok(host)
    }

    /// The directory with the daemon's `log` and the kernel's `console`. The host sees it as `/run/host`.
    pub fn dir(&self) -> PathBuf {
        self.site.join(&self.name)
    }

    fn disks(&self) -> [PathBuf; 2] {
        ["data.img", "vms.img"].map(|name| self.dir().join(name))
    }

    /// A client of the host's daemon.
    pub fn client(&self) -> Client {
        Client::new(Endpoint::From(self.clients, address::Addresses::on(self.address.into()).api))
    }

    pub fn has_power(&self) -> bool {
        self.child.is_some()
    }

    /// Starts the kernel. Its [`REPORT_TERMINAL`] appends to the file `reports`.
    pub(crate) fn power_on(&mut self, network: &Network, reports: &Path) -> Result<()> {
        ensure!(!self.has_power(), "{} already has power", self.name);
        let append = |path: &Path| File::options().create(true).append(true).open(path);
        let console = append(&self.dir().join("console"))?;
        let (site, name, [data, vms]) = (self.site.display(), &self.name, self.disks());
        // The kernel's processes get their own PID namespace, so that they all end with the first one.
        let mut command = network.command(self.node, "unshare");
        command
            .args(["--pid", "--fork", "--kill-child", KERNEL, "mem=1024M"])
            .args([format!("uml_dir={site}/{name}"), format!("init={site}/bin/init")])
            .args([format!("ubd0={}", data.display()), format!("ubd1={}", vms.display())])
            .args([format!("site={site}"), format!("name={name}"), format!("address={}", self.address)])
            // Without `gro=1`, the kernel truncates the large TCP segments of other hosts, and DRBD stalls for many seconds.
            .arg(format!("vec0:transport=tap,ifname={TAP},gro=1,mac=02:00:00:00:00:{:02x}", self.node + 1))
            .args(["root=/dev/root", "rootfstype=hostfs", "ro", "printk.time=1"])
            .args(["con=null", "ssl=null", "con0=null,fd:1", "con1=null,fd:0"])
            .stdin(append(reports)?)
            .stdout(console.try_clone()?)
            .stderr(console);
        self.child = Some(process::end_with_this_thread(&mut command).spawn()?);
        Ok(())
    }

    /// Waits until the host runs commands.
    pub(crate) async fn wait_booted(&self) -> Result<()> {
        let booted = || async { self.run("true").await.map(Some) };
        wait_for(&format!("{} to boot", self.name), LIMIT, booted).await.map(drop)
    }

    /// Kills the kernel, without waiting for its end.
    pub(crate) fn cut_power(&mut self) {
        let Some(child) = &mut self.child else { return };
        let children = fs::read_to_string(format!("/proc/{0}/task/{0}/children", child.id()));
        // Both calls fail only if the process has already ended.
        match children.ok().and_then(|pid| pid.trim().parse().ok()) {
            Some(kernel) => drop(kill(Pid::from_raw(kernel), Signal::SIGKILL)),
            None => drop(child.kill()),
        }
    }

    /// Waits until all processes of a killed kernel have ended.
    pub(crate) fn wait_off(&mut self) -> Result<()> {
        self.child.take().map(|mut child| child.wait()).transpose()?;
        Ok(())
    }

    /// The exit status of a kernel that has ended without a power cut. The host can then be powered on again.
    pub(crate) fn crashed(&mut self) -> Option<ExitStatus> {
        let status = self.child.as_mut()?.try_wait().ok()??;
        self.child = None;
        Some(status)
    }

    /// Runs a shell script on the host, and returns its output.
    ///
    /// # Errors
    /// If the host does not respond, or a command of the script fails.
    pub async fn run(&self, script: &str) -> Result<String> {
        let exchange = async {
            let address = SocketAddr::from((self.address, SHELL_PORT));
            let mut stream = http::connect_from(self.clients, address).await?;
            stream
                .write_all(format!("(set -e\n{script}\n) </dev/null; echo \"#$?\"; exit\n").as_bytes())
                .await?;
            let mut output = String::new();
            stream.read_to_string(&mut output).await?;
            let text = output.strip_suffix("#0\n").with_context(|| format!("it printed {output:?}"))?;
            anyhow::Ok(text.to_owned())
        };
        let result = tokio::time::timeout(LIMIT, exchange).await.unwrap_or_else(|late| Err(late.into()));
        result.with_context(|| format!("`{script}` failed on {}", self.name))
    }

    /// Starts the daemon, unless it runs.
    ///
    /// # Errors
    /// If the host does not respond.
    pub async fn start_daemon(&self) -> Result<()> {
        let script = "[ -e /run/holmd.pid ] || start-holmd; until [ -s /run/holmd.pid ]; do sleep 0.1; done";
        self.run(script).await.map(drop)
    }

    /// The exit codes of the daemons that have ended for another reason than SIGKILL.
    pub(crate) fn daemon_exits(&self) -> Vec<String> {
        let exits = fs::read_to_string(self.dir().join("exits")).unwrap_or_default();
        exits.lines().filter(|code| *code != "137").map(str::to_owned).collect()
    }
}

impl Drop for Host {
    fn drop(&mut self) {
        self.cut_power();
        let _ = self.wait_off();
    }
}
