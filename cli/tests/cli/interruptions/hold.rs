//! The conditions that keep an operation running until the test releases it.

use std::fs;
use std::io::{BufRead, BufReader, Write};
use std::net::TcpListener;
use std::path::PathBuf;
use std::process::Command;

use holm_testing::{send_signal, until_some};
use nix::sys::signal::Signal;
use nix::unistd::Pid;

use super::site::{Site, WORKER};
use crate::web_server::response;

const OTHER_BOOT: &str = r#"mount --bind "$0" /proc/sys/kernel/random/boot_id && exec "$@""#;

#[derive(Clone, Copy)]
pub enum Hold {
    /// The node that does the work is stopped. With cells, this is the node that has the VMs of the first cell.
    Worker,
    /// The hypervisor cannot report the state of the VM `db`. Use this if the worker itself must accept the request.
    Hypervisor,
    /// The site's web server does not respond.
    WebServer,
    /// The worker has run its reboot command, but its host has not booted again.
    Reboot,
}

pub enum Held {
    Worker(Pid),
    Hypervisor { record: PathBuf, content: Vec<u8> },
    WebServer,
    Reboot,
}

impl Hold {
    pub fn begin(self, site: &mut Site) -> Held {
        match self {
            Self::Worker => {
                let pid = site.cells.first().map_or_else(|| site.pid(WORKER), |cell| cell.dev.pid(1));
                send_signal(pid, Signal::SIGSTOP);
                Held::Worker(pid)
            }
            Self::Hypervisor => {
                let record = site.cluster.disk("db").with_file_name("simulated.json");
                let content = fs::read(&record).unwrap();
                fs::write(&record, "unreadable").unwrap();
                Held::Hypervisor { record, content }
            }
            Self::WebServer => Held::WebServer,
            Self::Reboot => {
                allow_reboot(site);
                Held::Reboot
            }
        }
    }
}

impl Held {
    pub fn until_reached(&self, site: &Site) {
        if matches!(self, Self::Reboot) {
            until_some("the reboot command has run", || {
                site.cluster.path("rebooting").exists().then_some(())
            });
        }
    }

    pub fn release(self, site: &mut Site) {
        match self {
            Self::Worker(pid) => send_signal(pid, Signal::SIGCONT),
            Self::Hypervisor { record, content } => fs::write(record, content).unwrap(),
            Self::WebServer => {
                let server = site.server.try_clone().unwrap();
                std::thread::spawn(move || serve(&server));
            }
            Self::Reboot => boot(site),
        }
    }
}

fn serve(server: &TcpListener) {
    let image = response(200, "", &[b"fresh".as_slice(), &[9; 4091]].concat());
    for mut stream in server.incoming().map_while(Result::ok) {
        if BufReader::new(&stream).lines().map_while(Result::ok).any(|line| line.is_empty()) {
            // The node may have been killed.
            drop(stream.write_all(&image));
        }
    }
}

/// Gives the worker a reboot command that only creates a file.
fn allow_reboot(site: &mut Site) {
    let (file, mark) = (site.path_of(WORKER, "data_dir").join("holmd.toml"), site.cluster.path("rebooting"));
    let section = format!("\n[reboot]\nenabled = true\ncommand = ['touch', '{}']\n", mark.display());
    fs::write(&file, fs::read_to_string(&file).unwrap() + &section).unwrap();
    site.kill(WORKER);
    site.start(WORKER);
    until_some("the worker can reboot", || site.read("cluster reboot n1 --dry-run"));
}

/// Restarts the worker with a new boot id.
fn boot(site: &mut Site) {
    let boot_id = site.cluster.path("boot_id");
    fs::write(&boot_id, format!("{}\n", uuid::Uuid::new_v4())).unwrap();
    let mut command = Command::new("unshare");
    command
        .args(["--mount", "--propagation", "private", "sh", "-c", OTHER_BOOT])
        .arg(boot_id)
        .arg(site.holmd());
    site.kill(WORKER);
    site.start_as(WORKER, command);
}
