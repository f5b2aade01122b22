//! Recovery sheets, and the test of a repository from every node.

use std::fs;
use std::os::unix::fs::symlink;
use std::process::Command;

use holm_testing::{send_signal, skips_without, until_some};
use nix::sys::signal::Signal;
use serde_json::{Value, json};

use super::{PASSPHRASE, Site, succeeded};

/// Issues a sheet, and saves its passphrase in the file `new`.
fn issue(site: &Site, options: &str) {
    let sheet = site.json(&format!("backup repository sheet nas{options}"));
    assert_eq!(sheet["sheet_confirmed"], false);
    fs::write(site.path("new"), sheet["passphrase"].as_str().unwrap()).unwrap();
}

fn key_count(site: &Site) -> usize {
    fs::read_dir(site.path("nas/keys")).unwrap().count()
}

/// The levels of the findings of `holm check` about the sheet.
fn sheet_findings(site: &Site) -> Vec<Value> {
    let list: Value = serde_json::from_slice(&site.run("check -o json").stdout).unwrap();
    let findings = list.as_array().or(list["items"].as_array()).unwrap().iter();
    let is_about_sheet =
        |it: &&Value| it["check"] == "backups" && it["message"].as_str().unwrap().contains("sheet");
    findings.filter(is_about_sheet).map(|it| it["level"].clone()).collect()
}

#[test]
fn new_sheet_replaces_a_lost_passphrase() {
    let Some(site) = Site::new(1) else { return };
    let lost = site.good("backup repository create nas @/nas");
    assert!(lost.contains("holm backup repository set nas --test-passphrase"), "{lost}");
    site.good("backup schedule create nightly --at 02:00 --no-drills");
    site.good("backup schedule run nightly");
    site.until_idle();

    issue(&site, "");
    assert_eq!(sheet_findings(&site), ["note"]);
    assert!(site.good("backup repository show nas").contains("Warning"));
    let confirmed =
        site.json("backup repository set nas --test-passphrase --passphrase-file @/new --grace 2d");
    assert_eq!(confirmed["sheet_confirmed"], true);
    assert_eq!(confirmed["grace_s"], 172_800);
    assert!(sheet_findings(&site).is_empty());
    site.bad("backup repository set nas --grace 366d", &["--grace"]);

    site.good("backup recover @/nas --to @/state --passphrase-file @/new");
    if !skips_without("new_sheet_replaces_a_lost_passphrase", &["restic"]) {
        let mut restic = Command::new("restic");
        restic.args("--no-cache --no-lock --repo nas --password-file new snapshots".split(' '));
        let snapshots = succeeded("restic", restic.current_dir(site.dir.path()).output().unwrap());
        assert!(snapshots.contains("vm=db"), "{snapshots}");
    }
}

#[test]
fn earlier_sheets_stay_valid_until_they_are_revoked() {
    let Some(site) = Site::new(1) else { return };
    site.use_directory();
    fs::write(site.path("short"), "too short").unwrap();
    site.bad("backup repository sheet nas --passphrase-file @/short", &["at least 12 characters"]);
    site.good("backup repository sheet nas --passphrase-file @/passphrase");
    assert_eq!(key_count(&site), 1, "a known passphrase needs no second key");
    issue(&site, "");
    site.good("backup repository set nas --test-passphrase");

    for number in 2..20 {
        fs::write(site.path(&format!("nas/keys/{number:064}")), "{}").unwrap();
    }
    site.bad("backup repository sheet nas", &["limit of 20 recovery sheets", "--revoke-earlier"]);
    assert_eq!(key_count(&site), 20);
    let refused = site.run("backup repository sheet none --revoke-earlier");
    assert!(
        String::from_utf8_lossy(&refused.stderr).contains("The new passphrase will be"),
        "it is shown first"
    );
    issue(&site, " --revoke-earlier");
    assert_eq!(key_count(&site), 1);
    site.good("backup check");
    site.bad("backup repository set nas --test-passphrase", &["does not open the repository"]);
    site.good("backup repository set nas --test-passphrase --passphrase-file @/new");

    let audit = until_some("the sheet is audited", || {
        Some(site.good("access audit -o json")).filter(|it| it.contains("/recovery-sheet"))
    });
    assert!(!audit.contains(PASSPHRASE), "{audit}");
    let log = fs::read_to_string(site.dev.nodes()[0]["log"].as_str().unwrap()).unwrap();
    assert!(!log.contains(PASSPHRASE));
}

#[test]
fn creation_names_the_node_that_cannot_use_the_store() {
    let Some(site) = Site::down() else { return };
    // The location depends on the daemon's working directory, like a share that n3 has not mounted.
    for (dir, nodes) in [("mounted", 2), ("unmounted", 3)] {
        fs::create_dir_all(site.path(dir).join("nas")).unwrap();
        let line = format!("dev up --nodes {nodes} --hypervisor simulated");
        succeeded(&line, site.command(&line).current_dir(site.path(dir)).output().unwrap());
    }
    let socket = format!("--endpoint unix:{}/api.sock", site.dev.nodes()[0]["run_dir"].as_str().unwrap());
    let created = site.run(&format!("backup repository create nas /proc/self/cwd/nas {socket}"));
    let warnings = String::from_utf8_lossy(&created.stderr).into_owned();
    let sheet = succeeded("create", created);
    assert!(
        sheet.contains("Holm recovery sheet") && sheet.contains("--install-hypervisor --start"),
        "{sheet}"
    );
    let problem = "node n3 cannot use the repository: there is no repository";
    assert!(warnings.contains(problem) && !warnings.contains("node n2"), "{warnings}");
    let test = format!("backup repository test nas {socket}");
    site.bad(&test, &[problem]);

    fs::remove_dir(site.path("unmounted/nas")).unwrap();
    symlink(site.path("mounted/nas"), site.path("unmounted/nas")).unwrap();
    assert_eq!(site.json(&test)["node_problems"], json!([]));
    site.good(&format!("access close {socket}"));
    until_some("all nodes of the closed cluster pass", || site.run(&test).status.success().then_some(()));
    send_signal(site.dev.pid(2), Signal::SIGKILL);
    site.bad(&test, &["node n3 was not tested"]);
}
