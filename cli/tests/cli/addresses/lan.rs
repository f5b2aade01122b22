//! Hosts on a LAN of their own, each with its own hardware and boot id. The last one is the router, which has the webhook.

use std::fs::{self, File};
use std::net::TcpListener;
use std::path::PathBuf;
use std::process::{Child, Command};

use holm_harness::netns::{Network, call};
use holm_harness::real::StandIn;
use holm_harness::{Scratch, binary};
use holm_testing::{DaemonSlot, PATIENCE, skip, until, until_some};
use nix::sched::{CloneFlags, setns};
use serde_json::Value;

use crate::alerts::receivers::Hook;

pub const ROUTER: usize = 4;
pub const CLOSED: &str = "";
pub const OPEN: &str = "--insecure";

pub struct Lan {
    daemons: [Option<Child>; ROUTER + 1],
    pub hook: Hook,
    network: Network,
    scratch: Scratch,
    pub holmd: PathBuf,
    /// Without it, the guests are simulated.
    vmm: Option<StandIn>,
    _slot: DaemonSlot,
}

impl Lan {
    /// The hosts, with the capacity for this many daemons.
    pub fn without_nodes(test: &str, nodes: usize) -> Option<Self> {
        if let Some(why) = Network::missing() {
            skip(test, why);
            return None;
        }
        let slot = DaemonSlot::take();
        slot.grow_to(nodes);
        let network = Network::on([10, 0, 0], ROUTER).unwrap();
        let router = File::open(network.path(ROUTER)).unwrap();
        let listener = std::thread::spawn(|| {
            setns(router, CloneFlags::CLONE_NEWNET).unwrap();
            TcpListener::bind("10.0.0.5:0").unwrap()
        });
        let (hook, scratch) = (Hook::on(listener.join().unwrap()), Scratch::new().unwrap());
        let holmd = binary::holmd().unwrap();
        let lan = Self { daemons: Default::default(), hook, network, scratch, holmd, vmm: None, _slot: slot };
        for host in 0..=ROUTER {
            fs::create_dir_all(lan.dir(host).join("dmi/id")).unwrap();
            lan.run(host, "cat /proc/sys/kernel/random/uuid > dmi/id/product_uuid");
        }
        lan.run(ROUTER, "ip address add 10.1.0.254/24 dev eth0");
        Some(lan)
    }

    /// A cluster of the nodes `n0`, `n1` and so on, from 10.0.0.1. Node `n0` runs the pinned VM `db`.
    pub fn start(test: &str, nodes: usize, mode: &str) -> Option<Self> {
        let mut lan = Self::without_nodes(test, nodes)?;
        lan.add(0, &format!("init {mode}"));
        for host in 1..nodes {
            let way = match mode {
                OPEN => "--seed 10.0.0.1:7461 --insecure".to_owned(),
                _ => lan.run(0, "holm node token create"),
            };
            lan.add(host, &format!("join {}", way.trim()));
        }
        lan.until(
            0,
            &format!("[ $(holm cluster status -o json | grep -cE '\"role\": \"(voter|leader)') = {nodes} ]"),
        );
        lan.run(0, &format!("holm alert target create ops --webhook {}", lan.hook.url()));
        lan.run(
            0,
            "holm alert policy set --delay 0s --group 0s; holm cluster policy set --autostart-wait 15s
             yes | head -c 65536 > guest.img; holm image import guest.img
             holm vm create db --image guest --memory 64M --node n0 --disk-loss recreate",
        );
        Some(lan)
    }

    /// Makes the host a node with this command of `holmd`.
    pub fn add(&mut self, host: usize, command: &str) {
        self.run(host, &format!("holmd {command} --name n{host} --address {}", self.network.address(host)));
        self.boot(host, "");
        self.until(host, &format!("holm node show n{host} -o json | grep '\"up\": true'"));
    }

    /// Later daemons make real networks, and run their VMs with the stand-in.
    pub fn use_stand_in(&mut self) {
        self.vmm = Some(StandIn::install().unwrap());
    }

    /// Replaces the host's daemon with this build. Its guests keep running.
    pub fn upgrade(&mut self, host: usize) {
        self.power_off(host);
        self.holmd = binary::holmd().unwrap();
        self.start_daemon(host, "");
        self.until(host, "holm network list");
    }

    pub fn namespace(&self, host: usize) -> PathBuf {
        self.network.path(host)
    }

    pub fn dir(&self, host: usize) -> PathBuf {
        self.scratch.path().join(host.to_string())
    }

    fn shell(&self, host: usize, script: &str) -> Command {
        let (mut command, dir) = (self.network.command(host, "unshare"), self.dir(host));
        let programs =
            r#"holm() { "$CLI" --endpoint "unix:$PWD/run/api.sock" "$@"; }; holmd() { "$DAEMON" "$@"; }"#;
        command.args(["--mount", "sh", "-ec", &format!("{programs}; {script}")]).current_dir(&dir);
        command.env_clear().env("PATH", "/usr/sbin:/usr/bin:/sbin:/bin").env("HOME", &dir);
        command.env("CLI", env!("CARGO_BIN_EXE_holm")).env("DAEMON", &self.holmd);
        command.env("HOLMD_DATA_DIR", dir.join("data")).env("HOLMD_RUN_DIR", dir.join("run"));
        command
            .env("HOLMD_HARDWARE_DIR", &dir)
            .env("HOLMD_ADDRESS_WAIT", "3s")
            .env("HOLMD_SIMULATE_DISKS", "true")
            .env("HOLMD_HYPERVISOR", "simulated");
        if let Some(vmm) = &self.vmm {
            command.env("HOLMD_HYPERVISOR", "cloud-hypervisor").env("PATH", vmm.search_path());
        }
        command
    }

    #[track_caller]
    pub fn run(&self, host: usize, script: &str) -> String {
        call(&mut self.shell(host, script)).unwrap()
    }

    #[track_caller]
    pub fn until(&self, host: usize, script: &str) {
        until(script, PATIENCE, || call(&mut self.shell(host, script)).is_ok());
    }

    /// Waits until the host reads its new address from the cluster.
    #[track_caller]
    pub fn until_member_at(&self, host: usize, node: &str, address: &str) {
        self.until(host, &format!("holm node show {node} -o json | grep '\"peer_addr\": \"{address}:7461'"));
    }

    pub fn set_address(&self, host: usize, address: &str) {
        let add = format!("ip address add {address}/24 dev eth0; ip route add default dev eth0");
        self.run(host, &format!("ip -4 address flush dev eth0; {add}"));
        // A real host announces its new address.
        (0..=ROUTER).for_each(|host| drop(self.run(host, "ip neighbour flush all")));
    }

    pub fn boot(&mut self, host: usize, options: &str) {
        self.run(
            host,
            "rm -rf run; cat /proc/sys/kernel/random/uuid > boot; : > log; echo 'hosts: files' > no-dns",
        );
        self.start_daemon(host, options);
    }

    fn start_daemon(&mut self, host: usize, options: &str) {
        let script = format!(
            "mount --bind boot /proc/sys/kernel/random/boot_id; mount --bind no-dns /etc/nsswitch.conf
             exec \"$DAEMON\" run {options} >> log 2>&1"
        );
        self.daemons[host] = Some(self.shell(host, &script).spawn().unwrap());
    }

    /// Starts a daemon that has ended again, as a service manager would.
    pub fn revive(&mut self, host: usize) {
        if self.daemons[host].as_mut().is_some_and(|it| it.try_wait().unwrap().is_some()) {
            self.start_daemon(host, "");
        }
    }

    /// Boots a host whose daemon must end without starting the VM, and returns its log.
    #[track_caller]
    pub fn refusal(&mut self, host: usize) -> String {
        self.boot(host, "");
        let status = until_some("holmd ends", || self.daemons[host].as_mut()?.try_wait().unwrap());
        assert_eq!((status.code(), self.has_started_vm(host)), (Some(1), false));
        self.run(host, "cat log")
    }

    /// Stops the daemon in order, so that its disk has the latest state. The next boot ends its VMs.
    pub fn power_off(&mut self, host: usize) {
        let mut daemon = self.daemons[host].take().unwrap();
        self.run(host, &format!("kill {}", daemon.id()));
        daemon.wait().unwrap();
    }

    /// Whether the hypervisor has a run of the host's present boot, even one that has ended.
    pub fn has_started_vm(&self, host: usize) -> bool {
        let boot = fs::read_to_string(self.dir(host).join("boot")).unwrap();
        let vms = fs::read_dir(self.dir(host).join("data/vms")).unwrap().flatten();
        let mut runs = vms.filter_map(|vm| fs::read(vm.path().join("simulated.json")).ok());
        runs.any(|run| serde_json::from_slice::<Value>(&run).unwrap()["boot_id"] == boot.trim())
    }

    #[track_caller]
    pub fn until_vm_runs(&self, host: usize) {
        until("the VM runs", PATIENCE, || self.has_started_vm(host));
    }
}

impl Drop for Lan {
    fn drop(&mut self) {
        for daemon in self.daemons.iter_mut().flatten() {
            let _ = (daemon.kill(), daemon.wait());
        }
        for host in (0..=ROUTER).filter(|_| std::thread::panicking()) {
            eprintln!(
                "---- host {host} ----\n{}",
                fs::read_to_string(self.dir(host).join("log")).unwrap_or_default()
            );
        }
    }
}
