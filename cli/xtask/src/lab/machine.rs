//! The emulated host: QEMU, started from the files in the store, with one folder shared between inside and outside.
//!
//! The folder holds the files that `cli/xtask/lab/start` expects there: `script`, `arguments`, programs in `bin`,
//! `files`; shared functions such as `proof.sh`, the option ROM `screen.rom`, the guest `disk-writer.elf`,
//! a node's systemd units in `units`, and archives in `releases`. The script leaves its `log`, its `exit-code` and its `out` there.
//! Changes to the host's disk are dropped at the end.

use std::fs::{self, File};
use std::io::Read;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use anyhow::{Context, bail};

use super::browser::Browser;
use super::needs::Needs;
use super::{scripts, site};
use crate::process::{self, Running};
use crate::{interrupt, workspace};

const SLOW_CLOCK: &str = "slowclock.so";
/// Time limit for a script.
pub const LIMIT: Duration = Duration::from_secs(2 * 3600);
const USB_DISK_BYTES: u64 = 512 << 20;
/// Number of lines of the console that are shown when the machine fails.
const CONSOLE_LINES: usize = 20;

/// QEMU 10.0.2 aborts ("tcg_handle_interrupt: assertion failed: (bql_locked())") when a timer of a guest is due while its
/// firmware writes CR8. A longer shortest period of those timers avoids it. On a busy machine a timer may tick too late for the
/// kernel's check of it. Hosts measure slightly different TSC rates, which KVM must tolerate in a migration. The rest saves time.
const CMDLINE: &str = "console=ttyS0 panic=1 quiet no_timer_check mitigations=off random.trust_cpu=on \
    kvm.min_timer_period_us=100000 kvm.lapic_timer_advance=N kvm.halt_poll_ns=0 kvm.tsc_tolerance_ppm=100000";

/// A script with everything that it needs.
#[derive(Debug)]
pub struct Job<'a> {
    pub script: &'a Path,
    pub needs: Needs,
    pub arguments: &'a [String],
    /// Programs on the script's PATH.
    pub programs: &'a [PathBuf],
    /// Files for the script's working folder.
    pub files: &'a [PathBuf],
    /// Folder for the files that the script leaves.
    pub out: Option<&'a Path>,
}

/// What the machines are made of.
#[derive(Clone, Copy, Debug)]
pub struct Hardware<'a> {
    /// Folder with the kernel and the root disk.
    pub host: &'a Path,
    /// Folder with the firmware, the root disk and the updates of hosts that boot through UEFI. The witness never does.
    pub uefi: Option<&'a Path>,
    /// Folder with the guest image.
    pub images: &'a Path,
    pub memory_mib: u32,
    /// Factor by which the clock is slower than ours.
    pub slowness: u32,
}

/// Runs `job` in a new machine, and shows what its script prints with the seconds since the start of the machine.
///
/// # Errors
/// When the machine or the script fails.
pub fn run(job: &Job, hardware: &Hardware, scratch: &Path) -> anyhow::Result<()> {
    let scratch = tempfile::tempdir_in(scratch).context("cannot create a directory for the emulated host")?;
    let scratch = scratch.path();
    let shared = scratch.join("shared");
    share(job, &shared)?;
    if job.needs.releases {
        let mut releases = Command::new(scripts().join("releases.sh"));
        process::show(releases.arg(shared.join("releases")).arg(shared.join("bin")))?;
    }
    if job.needs.cds {
        let mut holmd = Command::new(shared.join("bin/holmd"));
        holmd.arg("make-screen-rom").arg(&shared);
        process::show(holmd.arg("--from").arg(hardware.images.join("ovmf.deb")))?;
    }
    let slow_clock = scratch.join(SLOW_CLOCK);
    let mut cc = Command::new("cc");
    process::show(
        cc.args(["-O2", "-shared", "-fPIC", "-o"])
            .arg(&slow_clock)
            .args(["slowclock.c", "interrupts.c"].map(|name| scripts().join(name))),
    )?;

    let mut cc = Command::new("cc");
    cc.args(["-nostdlib", "-static", "-Wl,-Ttext-segment=0x200000,--build-id=none", "-o"]);
    process::show(cc.arg(shared.join("disk-writer.elf")).arg(scripts().join("disk-writer.S")))?;

    let (name, _hosts, mut command) = if job.needs.two_hosts {
        let wanted = site::hosts(job.needs.spare);
        let hosts = site::start_hosts(scratch, wanted, |name| {
            let mut host = qemu(name, hardware, scratch);
            if job.needs.unequal_cpus {
                let bits = if name == site::FIRST_HOST { 39 } else { 46 };
                host.args(["-global", &format!("max-x86_64-cpu.phys-bits={bits}")]);
            }
            host
        })?;
        let mut witness =
            qemu(site::WITNESS, &Hardware { memory_mib: site::WITNESS_MEMORY_MIB, ..*hardware }, scratch);
        witness.args(site::witness_options(wanted));
        (site::WITNESS, hosts, witness)
    } else {
        (site::FIRST_HOST, Vec::new(), qemu(site::FIRST_HOST, hardware, scratch))
    };
    if job.needs.failing_nvme {
        File::create(scratch.join("nvme.img"))?.set_len(2 << 30)?;
        command.args(["-drive", "file=nvme.img,format=raw,if=none,id=nvme,cache=unsafe"]);
        command.args(["-device", "nvme,drive=nvme,serial=LAB1,smart_critical_warning=4"]);
    }
    if job.needs.usb {
        add_usb(&mut command, &shared)?;
    }
    if job.needs.two_hosts || !job.needs.systemd {
        // This machine boots once. A reset ends it, and is reported.
        command.arg("-no-reboot");
    }
    let browser = job.needs.browser.then(|| Browser::connect(&mut command, &shared)).transpose()?;
    let mut machine = Running::start(&mut command)?;
    let mut log = Log::open(&shared.join("log"))?;
    let ended = interrupt::wait_for("the script in the emulated host", LIMIT, || {
        log.show()?;
        browser.as_ref().map_or(Ok(()), Browser::run_if_requested)?;
        Ok(machine.0.try_wait()?)
    });
    log.show()?;
    if let Some(out) = job.out {
        copy(&shared.join("out"), out)?;
    }
    ended?;
    match fs::read_to_string(shared.join("exit-code")).as_deref().map(str::trim) {
        Ok("0") => Ok(()),
        Ok(code) => bail!("{} failed in the emulated host (exit code {code})", job.script.display()),
        Err(_) => {
            let console = fs::read(scratch.join(console(name))).unwrap_or_default();
            let console = String::from_utf8_lossy(&console);
            let lines: Vec<&str> = console.lines().collect();
            let last = &lines[lines.len().saturating_sub(CONSOLE_LINES)..];
            bail!(
                "the emulated host stopped before its script finished. The last lines of its console were:\n{}",
                last.join("\n")
            )
        }
    }
}

/// The command for the machine `name`. It runs in `scratch`, because the path of a Unix socket must be short.
fn qemu(name: &str, hardware: &Hardware, scratch: &Path) -> Command {
    let Hardware { host, uefi, images, memory_mib, slowness } = *hardware;
    let mut command = Command::new("qemu-system-x86_64");
    command.current_dir(scratch).stdout(Stdio::null());
    command.env("LD_PRELOAD", scratch.join(SLOW_CLOCK)).env("SLOWCLOCK", slowness.to_string());
    // Folder in which QEMU stores changes to the disk.
    command.env("TMPDIR", scratch);
    // One CPU only: with two, guests sometimes reset in the middle of their boot. Without a free slot for another,
    // QEMU before 8.1 omits memory barriers, and a busy virtio device can miss a request and hang.
    command.args([
        "-accel",
        "tcg",
        "-cpu",
        "max,-la57",
        "-smp",
        "1,maxcpus=2",
        "-m",
        &memory_mib.to_string(),
    ]);
    // The date follows the slow clock too, so a host that reboots agrees with the other machines.
    command.args(["-nodefaults", "-display", "none", "-device", "virtio-rng-pci", "-rtc", "clock=rt"]);
    let system = if let Some(uefi) = uefi
        && name != site::WITNESS
    {
        for (file, mode) in [("code.fd", "readonly"), ("vars.fd", "snapshot")] {
            let file = uefi.join(file);
            command.arg("-drive").arg(format!("file={},if=pflash,format=raw,{mode}=on", file.display()));
        }
        command.arg("-smbios").arg(format!("type=1,serial={name}"));
        // Unlike the watchdog of a chipset, this one keeps running through a reset.
        command.args(["-device", "ipmi-bmc-sim,id=bmc", "-device", "isa-ipmi-kcs,bmc=bmc"]);
        uefi
    } else {
        command.arg("-kernel").arg(host.join("vmlinuz")).arg("-initrd").arg(host.join("initrd"));
        command.arg("-append").arg(format!("{CMDLINE} lab_machine={name}"));
        host
    };
    command.arg("-serial").arg(format!("file:{}", console(name)));
    let disk = system.join("root.qcow2");
    command.arg("-drive").arg(format!("file={},if=virtio,snapshot=on,cache=unsafe", disk.display()));
    let mut folders = vec![("lab", Path::new("shared"), "off"), ("images", images, "on")];
    folders.extend(uefi.map(|uefi| ("uefi", uefi, "on")));
    for (tag, folder, rights) in folders {
        let path = folder.display();
        command
            .arg("-virtfs")
            .arg(format!("local,path={path},mount_tag={tag},security_model=none,readonly={rights}"));
    }
    command
}

/// Adds a USB controller, and the backends for the devices that `lab/usb.sh` plugs in. The host's serial ports 1 to 3 lead to its
/// monitor, to the smart card and to the serial adapter.
fn add_usb(command: &mut Command, shared: &Path) -> anyhow::Result<()> {
    File::create(shared.join("usb-disk.img"))?.set_len(USB_DISK_BYTES)?;
    command.args(["-device", "qemu-xhci,p2=8,p3=8,addr=0x14"]);
    command.args(["-blockdev", "file,node-name=disk,filename=shared/usb-disk.img,cache.no-flush=on"]);
    for name in ["monitor", "card", "adapter"] {
        command.arg("-chardev").arg(format!("socket,id={name},path={name},server=on,wait=off"));
        command.arg("-serial").arg(format!("unix:{name}"));
    }
    // With a guest's dead controller, QEMU loses a timer interrupt. Only a periodic timer survives that. The last option counts.
    command.arg("-append").arg(format!("{CMDLINE} nohz=off highres=off"));
    command.args(["-mon", "chardev=monitor,mode=control"]);
    Ok(())
}

fn console(name: &str) -> String {
    format!("shared/out/{name}.console")
}

/// Fills the folder that the machine shares with us.
fn share(job: &Job, shared: &Path) -> anyhow::Result<()> {
    for folder in ["bin", "files", "out", "units"] {
        fs::create_dir_all(shared.join(folder))?;
    }
    let units: Vec<PathBuf> = fs::read_dir(workspace::root().join("node/systemd"))?
        .map(|entry| Ok(entry?.path()))
        .filter(|path| !path.as_ref().is_ok_and(|it: &PathBuf| it.is_dir()))
        .collect::<anyhow::Result<_>>()?;
    let start = shared.join("start");
    fs::copy(scripts().join("start"), &start)?;
    fs::set_permissions(&start, fs::Permissions::from_mode(0o755))?;
    for file in [
        "proof.sh",
        "hosts.sh",
        "copies.sh",
        "online.sh",
        "capture.sh",
        "upgrades.sh",
        "previous.sh",
        "updates.sh",
        "screens.sh",
        "screen-rom.sh",
        "usb.sh",
        "printer.sh",
        "verifier.py",
    ] {
        fs::copy(scripts().join(file), shared.join(file))?;
    }
    fs::copy(job.script, shared.join("script"))
        .with_context(|| format!("cannot read {}", job.script.display()))?;
    fs::write(
        shared.join("arguments"),
        job.arguments.iter().flat_map(|argument| [argument, "\n"]).collect::<String>(),
    )?;
    fs::write(shared.join("log"), "")?;
    for (files, folder) in [(job.programs, "bin"), (job.files, "files"), (units.as_slice(), "units")] {
        for file in files {
            let name = file.file_name().with_context(|| format!("{} is not a file", file.display()))?;
            fs::copy(file, shared.join(folder).join(name))
                .with_context(|| format!("cannot copy {}", file.display()))?;
        }
    }
    Ok(())
}

pub fn copy(from: &Path, to: &Path) -> anyhow::Result<()> {
    fs::create_dir_all(to).with_context(|| format!("cannot create {}", to.display()))?;
    process::show(Command::new("cp").arg("-r").arg(from.join(".")).arg(to))
}

/// The script's output, shown line by line as it arrives.
#[derive(Debug)]
pub struct Log {
    file: File,
    start: Instant,
    /// The beginning of an incomplete line.
    rest: Vec<u8>,
}

impl Log {
    pub fn open(path: &Path) -> anyhow::Result<Self> {
        Ok(Self { file: File::open(path)?, start: Instant::now(), rest: Vec::new() })
    }

    pub fn show(&mut self) -> anyhow::Result<()> {
        for line in self.lines()? {
            println!("{:5} s  {line}", self.start.elapsed().as_secs());
        }
        Ok(())
    }

    fn lines(&mut self) -> anyhow::Result<Vec<String>> {
        self.file.read_to_end(&mut self.rest)?;
        let whole = self.rest.iter().rposition(|byte| *byte == b'\n').map_or(0, |end| end + 1);
        let lines: Vec<u8> = self.rest.drain(..whole).collect();
        Ok(String::from_utf8_lossy(&lines).lines().map(str::to_owned).collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn log_is_shown_in_whole_lines_as_they_come() {
        let folder = tempfile::tempdir().expect("a folder");
        let file = folder.path().join("log");
        let append = |text: &str| {
            use std::io::Write;
            File::options()
                .append(true)
                .open(&file)
                .expect("the log")
                .write_all(text.as_bytes())
                .expect("written");
        };
        fs::write(&file, "").expect("the log");
        let mut log = Log::open(&file).expect("the log");
        append("one\ntw");
        assert_eq!(log.lines().expect("read"), ["one"]);
        append("o\nthree\n");
        assert_eq!(log.lines().expect("read"), ["two", "three"]);
        assert_eq!(log.lines().expect("read"), [""; 0]);
    }

    #[test]
    fn script_arguments_and_files_are_in_the_shared_folder() {
        let folder = tempfile::tempdir().expect("a folder");
        let script = folder.path().join("proof.sh");
        fs::write(&script, "echo").expect("a script");
        let words = ["two words".to_owned(), "next".to_owned()];
        let job = Job {
            script: &script,
            needs: Needs::default(),
            arguments: &words,
            programs: std::slice::from_ref(&script),
            files: &[],
            out: None,
        };
        let shared = folder.path().join("shared");
        share(&job, &shared).expect("it is filled");
        let read = |name: &str| fs::read_to_string(shared.join(name)).expect("a file");
        assert_eq!(read("script"), "echo");
        assert_eq!(read("arguments"), "two words\nnext\n");
        assert_eq!(read("bin/proof.sh"), "echo");
        assert!(read("units/holmd.service").contains("holmd run"));
    }
}
