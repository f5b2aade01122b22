//! The audit log has one record for each action of a user.

use serde_json::Value;

use crate::cluster::Cluster;
use crate::lost_disks::{run, until};
use crate::vm_backup::Site;

/// The successful requests, oldest first, without their paths.
fn actions(site: &Site) -> Vec<String> {
    let records: Value = serde_json::from_str(&run(site, "access audit -o json")).unwrap();
    let done = records
        .as_array()
        .unwrap()
        .iter()
        .rev()
        .filter(|it| it["status"].as_u64().is_some_and(|status| status < 300));
    done.map(|it| {
        format!(
            "{} {} {}",
            it["what"].as_str().unwrap().split(' ').next().unwrap(),
            it["names"],
            it["dry_run"]
        )
    })
    .collect()
}

#[test]
fn each_action_is_one_record_with_names() {
    let Some(site) = Site::new() else { return };
    run(&site, "project create start");
    for line in [
        "snapshot create web --dry-run",
        "snapshot create web a",
        "vm migrate web --node n2 --max-pause 1m",
        "snapshot create web b",
    ] {
        run(&site, line);
    }
    run(&site, "vm delete web");
    until("the deletion is recorded", || {
        actions(&site).last().is_some_and(|last| last.starts_with("DELETE"))
    });
    let actions = actions(&site);
    let start = actions.iter().position(|action| action.contains("project start")).unwrap();
    assert_eq!(
        actions[start + 1..],
        [
            r#"POST ["VM web"] true"#,
            r#"POST ["VM web","snapshot a"] false"#,
            r#"POST ["VM web"] false"#,
            r#"POST ["VM web","snapshot b"] false"#,
            r#"DELETE ["VM web"] false"#,
        ]
    );
}

#[test]
fn records_describe_each_change_and_can_be_filtered() {
    let Some(site) = Site::new() else { return };
    for line in
        ["vm set web --protect --description hunter2", "vm set web --unprotect", "vm delete web --purge"]
    {
        run(&site, line);
    }
    let list =
        |line: &str| -> Vec<Value> { serde_json::from_str(&run(&site, &format!("{line} -o json"))).unwrap() };
    let records = list("access audit --vm web --project default --since 1h --hide-handshakes");
    let summaries: Vec<_> =
        records.iter().take(3).map(|record| record["summary"].as_str().unwrap()).collect();
    assert_eq!(
        summaries,
        [
            "Delete VM web: purge without the trash",
            "Change VM web: protection off",
            "Change VM web: description, protection on"
        ]
    );
    assert!(!run(&site, "access audit -o json").contains("hunter2"));
    assert_eq!(list("events --since 12h")[0], list("events --since 0")[0]);
    for line in ["access audit --vm web@berlin", "access audit --until 1h", "events --since 2999-01-01"] {
        assert!(list(line).is_empty(), "{line}");
    }
}

#[test]
fn options_that_hide_records_are_explained() {
    let Some(cluster) = Cluster::up(1) else { return };
    for line in [
        "dev guest @/tiny.elf",
        "image import @/tiny.elf --name tiny",
        "vm create till --image tiny --memory 64M",
        "vm rename till kiosk",
        "vm delete kiosk",
    ] {
        cluster.good(line);
    }
    let warnings =
        |options: &str| String::from_utf8(cluster.run(&format!("access audit {options}")).stderr).unwrap();
    assert_eq!(warnings("--since 1h"), "");
    assert!(warnings("--limit 1").contains("raise --limit"));
    assert!(warnings("--since 2026-11-30 --until 2026-11-30").contains("start of that day"));
    assert!(warnings("--cell berln").contains("spelling of `--cell berln`"));
    let advice = warnings("--vm till");
    let log = cluster.good(&format!("access audit {}", advice.split('`').nth(1).unwrap()));
    assert!(log.contains("Create VM till") && log.contains("Delete VM kiosk"), "{log}");
}

#[test]
fn exports_are_recorded_and_refused_names_are_not() {
    let Some(cluster) = Cluster::up(1) else { return };
    std::fs::write(cluster.path("passphrase"), "a long passphrase with hunter2").unwrap();
    cluster.good("cluster backup @/state.holm --passphrase-file @/passphrase");
    cluster.good("support-bundle @/bundle.tar.gz");
    assert!(!cluster.run("vm attach web hunter2").status.success());
    let log = cluster.good("access audit -o json");
    let texts = ["Download a cluster backup", "Download a support bundle", "Attach a volume", "hunter2"];
    assert_eq!(texts.map(|text| log.contains(text)), [true, true, true, false], "{log}");
}
