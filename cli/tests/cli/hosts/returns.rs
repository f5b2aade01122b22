//! A host returns to an earlier release, on request or because the permanent one keeps crashing.

use std::fs;

use holm_testing::until_some;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use super::publisher::Publisher;
use super::site::{Site, until_equal, upgrade_to};

/// The daemon records its process id, and first runs the host's file `fault` if there is one.
const WATCHED: &str = r#"[ "$1" != run ] || { echo $$ >>pids; [ ! -e fault ] || . ./fault; }"#;

fn install(site: &Site, publisher: &Publisher, version: &str, script: &str) {
    publisher.release_with(version, script, 0);
    site.good(&upgrade_to(version));
}

fn starts(site: &Site) -> Vec<i32> {
    fs::read_to_string(site.hosts[0].path("pids")).unwrap().lines().map(|pid| pid.parse().unwrap()).collect()
}

/// Each signal ends a daemon that works.
fn end_daemons(site: &Site, signals: &[Signal]) {
    for signal in signals {
        site.until_node("n1", true);
        let pid = Pid::from_raw(starts(site).pop().unwrap());
        kill(pid, *signal).unwrap();
        until_some("the daemon has ended", || kill(pid, None).err());
    }
    site.until_node("n1", true);
}

fn alert(site: &Site) -> Option<String> {
    let alerts = until_some("the list of alerts", || site.items("alert list"));
    alerts.iter().find(|it| it["kind"] == "upgrade-failed").map(|it| it["message"].to_string())
}

#[test]
fn earlier_archive_leaves_the_later_hypervisor_behind() {
    let Some(publisher) = Publisher::new("the hypervisor of an earlier archive") else { return };
    let site = Site::new(&publisher, 1);
    install(&site, &publisher, "9.0.0", "");
    publisher.release("9.1.0");
    publisher.run("install -D /bin/false holm-9.1.0/hypervisor/cloud-hypervisor");
    publisher.run("tar --zstd -cf 9.1.0.tar.zst holm-9.1.0");
    publisher.sign("9.1.0.tar.zst");
    site.good(&upgrade_to("9.1.0"));
    let link = site.hosts[0].path("opt/holm/hypervisor");
    assert!(link.is_symlink());
    site.good(&format!("{} --allow-downgrade", upgrade_to("9.0.0")));
    assert!(!link.is_symlink());
    site.until_release("9.0.0");
}

#[test]
fn tenth_candidate_follows_the_ninth() {
    let Some(publisher) = Publisher::new("the order of candidates") else { return };
    let site = Site::new(&publisher, 1);
    install(&site, &publisher, "9.0.0-rc9", "");
    install(&site, &publisher, "9.0.0-rc10", "");
    site.bad(&upgrade_to("9.0.0-rc9"), &["older than 9.0.0-rc10"]);
}

#[test]
fn crashing_release_falls_back_and_alerts_until_the_next_upgrade() {
    let Some(publisher) = Publisher::new("the fallback after crashes") else { return };
    let (site, hook) = (Site::new(&publisher, 1), crate::alerts::receivers::Hook::start());
    site.good(&format!("alert target create ops --webhook {}", hook.url()));
    site.good("alert policy set --delay 0 --group 0 --disk-percent 100");
    install(&site, &publisher, "9.0.0", WATCHED);
    end_daemons(&site, &[Signal::SIGABRT, Signal::SIGSEGV, Signal::SIGILL]);
    assert_eq!(site.hosts[0].good_release(), None);
    let message = until_some("the alert fires", || alert(&site));
    assert!(message.contains("release 9.0.0 kept crashing on node `n1`"), "{message}");
    let status = site.good("cluster upgrade --status");
    assert!(status.contains("not all nodes run it now"), "{status}");
    install(&site, &publisher, "9.0.1", "");
    until_equal(&None, || alert(&site));
}

#[test]
fn release_that_cannot_start_falls_back_only_to_one_that_reads_the_data() {
    let Some(publisher) = Publisher::new("the fallback to an archive") else { return };
    let mut site = Site::new(&publisher, 1);
    let refuses =
        r#"[ "$1" != check-release ] || [ ! -e too-old ] || { echo "it lacks version $3" >&2; exit 1; }"#;
    install(&site, &publisher, "9.0.0", refuses);
    install(&site, &publisher, "9.1.0", WATCHED);
    let refusal = format!("it lacks version {}", site.json("cluster status")["version"]);
    let host = &mut site.hosts[0];
    host.stop();
    host.shell("touch too-old; echo 'exit 1' >fault");
    host.start();
    until_equal(&true, || host.log().contains(&refusal));
    assert_eq!(host.good_release().as_deref(), Some("9.1.0"));
    host.shell("rm too-old");
    site.until_release("9.0.0");
}

#[test]
fn release_that_always_ends_with_an_error_falls_back() {
    let Some(publisher) = Publisher::new("the fallback after errors") else { return };
    let mut site = Site::new(&publisher, 1);
    install(&site, &publisher, "9.0.0", WATCHED);
    let host = &mut site.hosts[0];
    host.stop();
    // Only this release uses the wrong path for its socket.
    host.shell("mkdir -p run/bad/api.sock; echo 'export HOLMD_RUN_DIR=run/bad' >fault");
    host.start();
    until_equal(&None, || host.good_release());
    assert!(host.log().contains("holmd: cannot listen on"));
    site.until_node("n1", true);
}

#[test]
fn kills_and_faults_of_the_host_are_not_crashes() {
    let Some(publisher) = Publisher::new("ends that are not crashes") else { return };
    let mut site = Site::new(&publisher, 1);
    install(&site, &publisher, "9.0.0", WATCHED);
    end_daemons(&site, &[Signal::SIGKILL, Signal::SIGTERM]);
    site.hosts[0].stop();
    let before = starts(&site).len();
    let _taken = std::net::TcpListener::bind(site.hosts[0].addresses.peer).unwrap();
    site.hosts[0].start();
    until_equal(&true, || starts(&site).len() > before + 2);
    site.hosts[0].shell("mv data/holmd.toml .");
    until_equal(&true, || starts(&site).len() > before + 5);
    assert_eq!(fs::read(site.hosts[0].path("opt/holm/good/crashes")).unwrap(), b"");
}
