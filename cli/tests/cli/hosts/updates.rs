//! Updates and reboots of small sites, with the real apt and a simulated boot loader.

use std::fs;

use holm_testing::{PATIENCE, skip, skips_without, until, until_some};
use serde_json::json;

use super::host::Host;
use super::publisher::Publisher;
use super::site::{Site, until_equal};

const DEBIAN: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../node/updates/tests/debian.sh");
const OPTIONS: &str = "--update --allow-restart --settle 0s";

struct Fleet(Publisher);

impl Fleet {
    fn new(test: &str) -> Option<Self> {
        if !nix::unistd::geteuid().is_root() {
            skip(test, "needs root to give a host its boot id");
            return None;
        }
        Publisher::new(test)
            .filter(|_| !skips_without(test, &["apt-get", "dpkg-scanpackages", "gpg"]))
            .map(Self)
    }

    fn on(&self, host: &Host, calls: &str) {
        host.shell(&format!("REPOSITORY={} {DEBIAN} '{calls}'", self.0.path("source").display()));
    }

    /// A site whose hosts have these `[updates]`, with the VM `till` on its first node.
    fn site(&self, nodes: usize, updates: &str) -> Site {
        let mut site = Site::new(&self.0, nodes);
        for host in &mut site.hosts {
            host.stop();
            self.on(host, "kernel 6.1; package ssl 1; publish; system ssl");
            let (file, mark) = (host.path("data/holmd.toml"), host.path("rebooting"));
            let settings =
                format!("\n[reboot]\nenabled = true\ncommand = ['touch', {mark:?}]\n[updates]\n{updates}\n");
            fs::write(&file, fs::read_to_string(&file).unwrap() + &settings).unwrap();
            host.start();
        }
        until_some("the hosts are known", || {
            site.items("node updates").filter(|all| all.iter().all(|it| it["status"] == "up-to-date"))
        });
        fs::write(self.0.path("disk.raw"), [1; 4096]).unwrap();
        site.good("image import @/disk.raw");
        site.good("vm create till --image disk --memory 64M --disk 1G --node n1");
        until_some("the site can reboot", || site.read("cluster reboot --allow-restart --dry-run"));
        site
    }

    /// Waits for the reboot command of any host, and carries it out.
    fn reboot(&self, site: &mut Site, boots: &str) {
        let at = until_some("a host reboots", || {
            site.hosts.iter().position(|it| fs::remove_file(it.path("rebooting")).is_ok())
        });
        let vms = site.items("vm list").unwrap();
        assert!(
            vms.iter().all(|vm| vm["node"] != format!("n{}", at + 1) || vm["status"] == "SHUTOFF"),
            "{vms:?}"
        );
        site.hosts[at].stop();
        self.on(&site.hosts[at], boots);
        site.hosts[at].reboot();
    }
}

fn file(site: &Site, name: &str) -> String {
    fs::read_to_string(site.hosts[0].path(name)).unwrap().trim().to_owned()
}

fn until_till_runs_on(site: &Site, kernel: &str) {
    until_equal(&Some(json!("ACTIVE")), || site.read("vm show till").map(|vm| vm["status"].clone()));
    assert_eq!(file(site, "proc/sys/kernel/osrelease"), kernel);
}

#[track_caller]
fn until_ended(site: &Site, command: &str, state: &str, text: &str) {
    let ended = until_some("the work has ended", || site.read(command).filter(|it| it["state"] != "running"));
    assert!(ended["state"] == state && ended.to_string().contains(text), "{ended}");
}

#[test]
fn later_wave_gets_only_what_the_first_has_proved() {
    let Some(fleet) = Fleet::new("the rollout of updates") else { return };
    let top = Site::new(&fleet.0, 1);
    let [mut first, mut second] = ["first", "second"].map(|name| {
        let cell = fleet.site(1, "enabled = true");
        cell.good(&format!(
            "cell join {} --name {name} --accept-equal-names",
            top.good("cell token create").trim()
        ));
        top.until_cell(name, true);
        cell
    });
    fleet.on(&first.hosts[0], "kernel 6.2; package ssl 2; publish");
    let start = format!("rollout start {OPTIONS} --waves 1,100%");
    let plan = top.good(&start);
    assert!(plan.contains("off for an estimated") && plan.contains("needs a power cycle"), "{plan}");
    until("the host reboots", PATIENCE, || fs::remove_file(first.hosts[0].path("rebooting")).is_ok());
    top.good("rollout pause");
    top.bad(&start, &["has not returned from its update"]);
    top.good("rollout resume");
    first.hosts[0].stop();
    top.until_cell("first", false);
    assert_eq!(
        top.json("rollout status")["waiting"],
        "cell first has been away since the work on its hosts began"
    );
    // The new kernel panics.
    fleet.on(&first.hosts[0], "boot; boot");
    first.hosts[0].reboot();
    until_ended(&top, "rollout status", "failed", "Only the kernel is rolled back");
    until_till_runs_on(&first, "6.1-amd64");
    until_equal(&json!("failed"), || top.items("node updates").unwrap()[1]["status"].clone());
    assert_eq!((file(&second, "usr/ssl"), second.read("cluster reboot --status")), ("1".to_owned(), None));

    // The top cannot know whether a failed cell that is away has been killed by its kernel.
    first.hosts[0].stop();
    top.until_cell("first", false);
    top.bad("rollout resume", &["cell first has failed and is away", "--skip-failed"]);
    top.bad(&start, &["a cell of rollout 1", "--retry-kernel"]);
    first.hosts[0].start();
    top.until_cell("first", true);
    until_some("the site can reboot", || first.read("cluster reboot --allow-restart --dry-run"));

    top.good(&format!("{start} --retry-kernel"));
    fleet.reboot(&mut first, "kernel 6.3; package ssl 3; withdraw ssl 2; publish; boot");
    until_ended(&top, "rollout status", "paused", "ssl 2");
    fleet.on(&first.hosts[0], "package ssl 2; publish; apt-get update; apt-get -y dist-upgrade; boot");
    until_till_runs_on(&first, "6.2-amd64");

    top.good("rollout resume");
    fleet.reboot(&mut second, "boot");
    until_ended(&top, "rollout status", "done", "were not proved by the first wave");
    until_till_runs_on(&second, "6.2-amd64");
    assert_eq!(file(&second, "usr/ssl"), "2");
}

#[test]
fn failed_proof_returns_to_the_old_kernel_which_stays() {
    let Some(fleet) = Fleet::new("a kernel that fails its proof") else { return };
    let mut site = fleet.site(1, "enabled = true");
    site.bad("cluster reboot --update", &["--allow-restart"]);
    fleet.on(
        &site.hosts[0],
        "kernel 6.2; publish; mkdir -p sys/module/wireguard; ln -s /bin/false bin/modprobe",
    );
    site.good(&format!("cluster reboot {OPTIONS} --no-wait"));
    fleet.reboot(&mut site, "rmdir sys/module/wireguard; boot");
    fleet.reboot(&mut site, "boot");
    until_ended(
        &site,
        "cluster reboot --status",
        "failed",
        "on kernel 6.2-amd64, the module wireguard does not load",
    );
    until_till_runs_on(&site, "6.1-amd64");
    until("the failure is a problem", PATIENCE, || {
        String::from_utf8_lossy(&site.run("check -o json").stdout).contains("host-update-failed")
    });

    fleet.on(
        &site.hosts[0],
        "package ssl 2; publish; mkdir etc/initramfs-tools; ln -s /bin/echo bin/update-initramfs",
    );
    site.good("cluster reboot --resume --no-wait");
    fleet.reboot(&mut site, "boot");
    assert!(file(&site, "var/log/holm-updates.log").contains("-u -k 6.1-amd64"));
    // The old kernel has the fault too, and a second attempt must not take it for granted.
    until_ended(&site, "cluster reboot --status", "failed", "the module wireguard does not load");
    site.good("cluster reboot --resume --no-wait");
    fleet.reboot(&mut site, "mkdir sys/module/wireguard; boot");
    until_ended(&site, "cluster reboot --status", "succeeded", "kernel 6.2-amd64 was left out");
    fleet.on(&site.hosts[0], "apt-get -y -oAPT::Protect-Kernels=false autoremove; boot");
    until_till_runs_on(&site, "6.1-amd64");

    // An update leaves a failed kernel that was booted from the menu, and takes no baseline from it.
    fleet.on(&site.hosts[0], "echo 6.2-amd64 >proc/sys/kernel/osrelease");
    site.good(&format!("cluster reboot {OPTIONS} --no-wait"));
    fleet.reboot(&mut site, "boot");
    until_ended(&site, "cluster reboot --status", "succeeded", "updated n1");
    fleet.on(&site.hosts[0], "echo 6.2-amd64 >proc/sys/kernel/osrelease; rmdir sys/module/wireguard");
    site.good(&format!("cluster reboot {OPTIONS} --retry-kernel --no-wait"));
    (0..2).for_each(|_| fleet.reboot(&mut site, "boot"));
    until_ended(&site, "cluster reboot --status", "failed", "the module wireguard does not load");
}

#[test]
fn two_nodes_reboot_without_changing_packages() {
    let Some(fleet) = Fleet::new("the reboot of two nodes") else { return };
    let mut site = fleet.site(2, "refresh = true");
    fleet.on(&site.hosts[0], "package ssl 2; publish");
    site.bad(&format!("cluster reboot {OPTIONS}"), &["does not allow updates"]);
    site.good("vm create db --image disk --memory 64M --disk 1G --node n1 --start-order -1 --start-delay 2s");
    site.good("cluster reboot --allow-restart --settle 0s --no-wait");
    (0..2).for_each(|_| fleet.reboot(&mut site, "boot"));
    until_ended(&site, "cluster reboot --status", "succeeded", "rebooted");
    let [db, till] = ["db", "till"].map(|name| site.json(&format!("vm show {name}")));
    assert!(
        db["status"] == "ACTIVE"
            && till["status"] == "ACTIVE"
            && db["revision"].as_u64() < till["revision"].as_u64(),
        "{db} {till}"
    );
    assert!(file(&site, "usr/ssl") == "1" && !site.hosts[0].path("etc/grub.d").exists());
}

#[test]
fn failed_command_starts_the_guests_again() {
    let Some(fleet) = Fleet::new("a host's own update command") else { return };
    let site = fleet.site(1, "enabled = true\ncommand = ['false']");
    site.bad(&format!("cluster reboot {OPTIONS}"), &["a bad kernel is not rolled back", "false failed"]);
    until_till_runs_on(&site, "6.1-amd64");
    assert!(!site.hosts[0].path("rebooting").exists());
}

#[test]
fn old_security_updates_are_a_warning_only_after_opting_in() {
    let Some(fleet) = Fleet::new("old security updates") else { return };
    for (version, updates, severity) in [(2, "enabled = true", "warning"), (3, "command = ['true']", "note")]
    {
        let mut site = fleet.site(1, updates);
        site.hosts[0].stop();
        fleet.on(
            &site.hosts[0],
            &format!("package ssl {version}; publish; apt-get update; touch -d -15days var/lib/apt/lists/*"),
        );
        site.hosts[0].start();
        until_equal(&Some(json!({"security-updates-due": severity, "updates-unknown": "note"})), || {
            let check = site.read("check")?;
            let findings = check
                .as_array()
                .or(check["findings"].as_array())?
                .iter()
                .filter(|it| it["check"] == "updates");
            Some(
                findings
                    .map(|it| (it["problem"]["kind"].as_str().unwrap(), it["problem"]["severity"].clone()))
                    .collect(),
            )
        });
    }
}

#[test]
fn host_without_a_rollback_is_not_sent_to_its_failed_kernel() {
    let Some(fleet) = Fleet::new("a host without a rollback") else { return };
    let mut site = fleet.site(1, "enabled = true");
    fleet.on(
        &site.hosts[0],
        "kernel 6.2; publish; echo lvm >layers; mkdir -p sys/module/wireguard; ln -s /bin/false bin/modprobe",
    );
    site.good(&format!("cluster reboot {OPTIONS} --no-wait"));
    fleet.reboot(&mut site, "rmdir sys/module/wireguard; boot");
    until_ended(&site, "cluster reboot --status", "failed", "No update was rolled back");
    until_till_runs_on(&site, "6.2-amd64");
    site.good("cluster reboot --resume --no-wait");
    until_ended(&site, "cluster reboot --status", "failed", "has no rollback and would boot it");
}
