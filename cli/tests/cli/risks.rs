//! `holm risk`, with real daemons.

use holm_testing::until_some;
use serde_json::Value;

use crate::lost_disks::run;
use crate::vm_backup::Site;

/// One field for the loss of the node, the disk and the site.
fn each(site: &Site, field: &str) -> Vec<String> {
    let risk: Value = serde_json::from_str(&run(site, "risk show web -o json")).unwrap();
    risk["losses"].as_array().unwrap().iter().map(|loss| loss[field].as_str().unwrap().to_owned()).collect()
}

fn back_up(site: &Site) {
    let store = site.path("nas");
    std::fs::create_dir(&store).unwrap();
    run(site, &format!("backup repository create nas {store}"));
    run(site, "backup create web");
}

#[test]
fn one_answer_for_the_repository_replaces_acceptances() {
    let Some(site) = Site::new() else { return };
    back_up(&site);
    let (shown, advised) = (run(&site, "risk show web -o json"), "backup repository set nas --off-site yes");
    assert!(shown.contains(advised), "{shown}");
    run(&site, "risk accept web --reason nas");
    run(&site, "backup repository set nas --off-site no");
    assert_eq!(each(&site, "status"), ["accepted"; 3]);

    let passphrase = site.path("passphrase");
    std::fs::write(&passphrase, "correct horse battery staple").unwrap();
    run(&site, &format!("backup repository sheet nas --passphrase-file {passphrase}"));
    run(&site, &format!("{advised} --test-passphrase --passphrase-file {passphrase}"));
    assert_eq!(each(&site, "data"), ["since-backup"; 3]);

    let (file, store) = (site.path("site.yaml"), site.path("far"));
    std::fs::create_dir(&store).unwrap();
    let far = format!("{{name: far, location: {store}, passphrase_file: passphrase, off_site: true}}");
    std::fs::write(&file, format!("version: 1\nname: shop\nbackup_repositories: [{far}]\n")).unwrap();
    run(&site, &format!("apply -f {file}"));
    assert!(run(&site, "export").contains("off_site: true"));
}

#[test]
fn overdue_backup_of_a_scheduled_vm_names_the_clusters_command() {
    let Some(site) = Site::new() else { return };
    back_up(&site);
    run(&site, "backup schedule create nightly --at 02:00 --no-drills");
    run(&site, "alert policy set --backup-max-age 1s");
    let alerts = until_some("the alert", || {
        let printed = site.dev.holm_with(&["check", "-o", "json"], &[]).stdout;
        String::from_utf8(printed).ok().filter(|it| it.contains("1 second"))
    });
    assert!(alerts.contains("`holm backup create web --repository nas`"), "{alerts}");
}

#[test]
fn accepted_risk_lapses_when_the_backup_lacks_a_new_volume() {
    let Some(site) = Site::new() else { return };
    let listed = run(&site, "risk list");
    assert!(listed.contains("at-risk") && listed.contains("down, loses all"), "{listed}");
    let refused = site.dev.bad(&["risk", "revoke", "web"]);
    assert!(refused.contains("has no such acceptance to revoke"), "{refused}");

    back_up(&site);
    assert_eq!(each(&site, "data"), ["unknown"; 3]);

    let shown = run(&site, "risk accept web --loss node,disk --reason separate-machine");
    assert!(shown.contains(": separate-machine") && shown.contains("is a directory"), "{shown}");
    assert_eq!(each(&site, "status"), ["accepted", "accepted", "at-risk"]);

    run(&site, "volume create data --size 1G");
    run(&site, "vm attach web data");
    assert_eq!(each(&site, "data"), ["some-disks"; 3]);
    run(&site, "risk revoke web --loss disk");
    assert_eq!(each(&site, "status"), ["lapsed", "at-risk", "at-risk"]);
}
