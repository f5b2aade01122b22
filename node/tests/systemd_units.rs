//! Settings of the systemd units on which the guarantees about restarts and host shutdown depend.

use std::collections::BTreeMap;

fn unit(name: &str) -> BTreeMap<String, Vec<String>> {
    let path = format!("{}/systemd/{name}", env!("CARGO_MANIFEST_DIR"));
    let text = std::fs::read_to_string(&path).unwrap_or_else(|e| panic!("{path}: {e}"));
    let mut settings: BTreeMap<String, Vec<String>> = BTreeMap::new();
    for (key, value) in text.lines().filter(|line| !line.starts_with('#')).filter_map(|l| l.split_once('=')) {
        settings.entry(key.to_owned()).or_default().push(value.to_owned());
    }
    settings
}

#[test]
fn the_daemons_unit_never_ends_a_vm() {
    let unit = unit("holmd.service");
    for (key, value) in [
        ("Type", "notify"),
        ("KillMode", "process"),
        ("Delegate", "yes"),
        ("OOMPolicy", "continue"),
        ("OOMScoreAdjust", "-900"),
        ("CPUWeight", "1000"),
        ("TasksMax", "infinity"),
        ("LimitNOFILE", "65536"),
        ("RuntimeDirectoryPreserve", "yes"),
        ("Restart", "always"),
        ("StartLimitIntervalSec", "0"),
        ("TimeoutStartSec", "infinity"),
    ] {
        assert_eq!(unit.get(key), Some(&vec![value.to_owned()]), "{key}");
    }
}

#[test]
fn the_control_groups_of_vms_are_delegated_before_the_daemon_starts_one() {
    let unit = unit("holm-vms.service");
    assert_eq!(unit["Delegate"], ["yes"]);
    assert_eq!(unit["ExecStart"], ["/bin/sleep infinity"], "a group without a process is removed");
    assert_eq!(unit["KillMode"], ["process"], "VMs outlive that process");
    assert_eq!(unit["Restart"], ["always"]);
    assert_eq!(unit["Before"], ["holmd.service"]);
    assert_eq!(unit["CPUWeight"], ["1000"]);
    assert!(self::unit("holmd.service")["Wants"][0].contains("holm-vms.service"));
    for binding in ["Requires", "BindsTo", "PartOf", "Requisite"] {
        assert!(!unit.contains_key(binding), "{binding} would end VMs with another unit");
    }
}

#[test]
fn guests_are_stopped_at_host_shutdown_only() {
    let unit = unit("holm-guests.service");
    assert_eq!(unit["ExecStop"], ["/usr/local/bin/holmd stop-guests"]);
    assert_eq!(unit["RemainAfterExit"], ["yes"]);
    assert_eq!(unit["RefuseManualStop"], ["yes"]);
    assert_eq!(unit["NotifyAccess"], ["exec"], "it asks for the time it needs");
    let after: Vec<&str> = unit["After"][0].split(' ').collect();
    assert!(after.contains(&"holmd.service"), "stopped before the daemon");
    assert!(after.contains(&"holm-vms.service"), "guests power off before systemd ends their control groups");
    // Even without the daemon, guests stop before the services that they need.
    let daemon = self::unit("holmd.service");
    for needed in daemon["After"][0].split(' ') {
        assert!(after.contains(&needed), "{needed}");
    }
    for binding in ["Requires", "BindsTo", "PartOf", "Requisite"] {
        assert!(!unit.contains_key(binding), "{binding} would stop guests with the daemon");
    }
}

#[test]
fn the_watchdog_is_fed_through_anything_and_rests_after_the_guests() {
    let unit = unit("holm-watchdog.service");
    assert_eq!(unit["ExecStart"], ["/usr/local/bin/holmd watchdog --timeout 4"]);
    assert_eq!(unit["ConditionPathExists"], ["/dev/watchdog"]);
    assert_eq!(unit["Restart"], ["always"]);
    assert_eq!(unit["StartLimitIntervalSec"], ["0"], "it is never given up");
    assert_eq!(unit["OOMScoreAdjust"], ["-1000"]);
    assert_eq!(unit["CPUWeight"], ["1000"]);
    assert_eq!(unit["LimitMEMLOCK"], ["infinity"]);
    assert!(unit["Before"][0].contains("holm-guests.service"), "stopped after the guests");
    let restart_ms: u64 =
        unit["RestartSec"][0].strip_suffix("ms").and_then(|ms| ms.parse().ok()).expect("ms");
    assert!(restart_ms < 2000, "well within the time-out of the device");
}

#[test]
fn spare_runs_only_until_it_is_adopted() {
    let unit = unit("holm-spare.service");
    assert_eq!(unit["ExecStart"], ["/usr/local/bin/holmd spare"]);
    assert_eq!(unit["ConditionPathExists"], ["/var/lib/holm/spare.json"]);
    assert_eq!(unit["RequiresMountsFor"], ["/var/lib/holm"]);
    assert_eq!(unit["Restart"], ["on-failure"], "it ends with success after an adoption");
    assert_eq!(unit["StartLimitIntervalSec"], ["0"], "it is never given up");
}

#[test]
fn backups_require_the_mount_of_their_directory() {
    let cluster = unit("holm-backup.service");
    assert_eq!(cluster["RequiresMountsFor"], ["/var/backups/holm"]);
    assert!(cluster["ExecStart"][0].contains(" backup /var/backups/holm "));
    let vms = unit("holm-vm-backup.service");
    assert_eq!(vms["RequiresMountsFor"], ["/mnt/backup"]);
    assert!(vms["ExecStartPre"][0].contains(r#"RequiresMountsFor=\\"$$PLACE\\""#));
}
