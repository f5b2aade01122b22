//! The cluster chooses the backup, the node and the rights of a restore from its records.

use std::fs;

use holm_testing::until_some;
use nix::sys::signal::{Signal, kill};
use serde_json::json;

use super::{Site, used};

const FILE: &str = "version: 1
name: shop
volumes: [{name: data, size: 1G}]
vms: [{name: db, image: debian, memory: 64M, disk: 1G, volumes: [data]}]
";

/// A site whose file has created `db`, with the data and the id of its backup.
fn declared() -> Option<(Site, Vec<u8>, String)> {
    let site = Site::new(1)?;
    site.good("vm delete db --purge");
    fs::write(site.path("site.yaml"), FILE).unwrap();
    site.good("apply -f @/site.yaml");
    site.use_schedule("--keep-last 1");
    let (data, backup) = (site.write("db", 2 << 20, 5000), site.run_nightly());
    Some((site, data, backup))
}

/// As [`declared`], but the file has created `db` again, and its blank disk has a backup.
fn recreated() -> Option<(Site, Vec<u8>, String)> {
    let (site, data, backup) = declared()?;
    site.good("vm delete db --purge");
    site.good("apply -f @/site.yaml --revert-edits");
    site.run_nightly();
    site.good("vm stop db --force");
    Some((site, data, backup))
}

fn updated() -> Option<Site> {
    let (site, ..) = declared()?;
    fs::write(site.path("next.raw"), vec![8; 1 << 20]).unwrap();
    site.good("image import @/next.raw");
    fs::write(site.path("site.yaml"), FILE.replace("debian", "next")).unwrap();
    site.good("apply -f @/site.yaml --allow-rebuild");
    Some(site)
}

/// Restarts one of two nodes without the share. Returns the words that name the mount.
fn unmount(site: &mut Site, node: usize) -> String {
    let share = site.path("nas").display().to_string();
    fs::write(site.path("fstab"), format!("nas:/holm {share} nfs nofail 0 0\n")).unwrap();
    site.variables.push(("LIBMOUNT_FSTAB", site.path("fstab").display().to_string()));
    kill(site.dev.pid(node), Signal::SIGKILL).unwrap();
    let missing = format!("{share} is not mounted");
    until_some("the node runs without the share", || {
        site.run("dev up --nodes 2 --hypervisor simulated");
        String::from_utf8_lossy(&site.run("backup repository test nas").stderr)
            .contains(&missing)
            .then_some(())
    });
    missing
}

#[test]
fn name_does_not_restore_the_blank_disk_of_a_recreated_vm() {
    let Some((site, _, real)) = recreated() else { return };
    site.bad(
        "backup restore db --replace-disk",
        &["an earlier VM", &format!("holm backup restore {}", &real[..8])],
    );
}

#[test]
fn recreated_vm_takes_the_earlier_backup_by_id() {
    let Some((site, data, real)) = recreated() else { return };
    for word in [real.as_str(), "db"] {
        site.good(&format!("backup restore {word} --replace-disk --name db --off"));
        assert!(used(&site.disk("db")) == data, "{word}");
    }
}

#[test]
fn restore_as_a_new_vm_names_the_earlier_backup() {
    let Some((site, _, real)) = recreated() else { return };
    let advice = format!("give the id {}", &real[..8]);
    site.bad("backup restore db", &["an earlier VM", &advice]);
    let warnings = site.warnings("backup restore db --name copy --off");
    assert!(warnings.contains("lacks that data") && warnings.contains(&advice), "{warnings}");
    assert!(!warnings.contains("--replace-disk"), "{warnings}");
    site.good("vm delete db --purge");
    let warnings = site.warnings("backup restore db --off");
    assert!(warnings.contains("an earlier VM") && warnings.contains(&real[..8]), "{warnings}");
}

#[test]
fn advice_for_a_recreated_vm_warns_of_its_volumes() {
    let Some((site, ..)) = recreated() else { return };
    site.bad("backup restore db --replace-disk", &["also returns its volumes"]);
}

#[test]
fn every_restore_of_the_blank_vm_names_the_earlier_backup() {
    let Some((site, _, real)) = recreated() else { return };
    site.good("vm delete db --purge");
    for line in ["backup restore --all", "backup restore db --replace-disk --stop"] {
        let warnings = site.warnings(line);
        assert!(warnings.contains("an earlier VM") && warnings.contains(&real[..8]), "{line}: {warnings}");
    }
}

#[test]
fn earlier_data_outlasts_nightly_runs_and_an_apply() {
    let Some((site, data, real)) = recreated() else { return };
    site.run_nightly();
    site.good(&format!("backup restore {real} --replace-disk --name db"));
    let volumes = site.json("vm show db")["volumes"].clone();
    site.good("apply -f @/site.yaml");
    assert_eq!(site.json("vm show db")["volumes"], volumes);
    site.run_nightly();
    site.assert_restores("db", &data);
}

#[test]
fn apply_keeps_a_restored_volume() {
    let Some((site, ..)) = declared() else { return };
    site.good("vm delete db --purge");
    site.good("backup restore db");
    for line in ["apply -f @/site.yaml --revert-edits", "apply -f @/site.yaml"] {
        site.good(line);
        assert_eq!(site.json("vm show db")["volumes"], json!(["db-data"]), "{line}");
    }
}

#[test]
fn recreation_names_a_restored_volume_that_it_leaves_out() {
    let Some((site, ..)) = declared() else { return };
    for line in ["vm delete db --purge", "backup restore db", "vm delete db --purge"] {
        site.good(line);
    }
    let warnings = site.warnings("apply -f @/site.yaml --revert-edits");
    assert!(warnings.contains("db-data may have newer data"), "{warnings}");
}

#[test]
fn second_recreation_does_not_hide_the_first_backup() {
    let Some((site, _, real)) = recreated() else { return };
    site.good("vm delete db --purge");
    site.good("apply -f @/site.yaml --revert-edits");
    site.run_nightly();
    site.bad("backup restore db --replace-disk --stop", &[&real[..8]]);
    let warnings = site.warnings("backup restore db --name copy --off");
    assert!(warnings.contains(&real[..8]), "{warnings}");
}

#[test]
fn image_update_is_not_reported_as_a_loss() {
    let Some(site) = updated() else { return };
    let warnings = site.warnings("backup restore --all");
    assert!(!warnings.contains("--replace-disk"), "{warnings}");
}

#[test]
fn image_update_pins_no_backup() {
    let Some(site) = updated() else { return };
    let newest = site.run_nightly();
    assert_eq!(site.backups("db"), [newest]);
}

#[test]
fn operator_restores_all_vms_of_the_own_projects() {
    let Some(mut site) = Site::new(1) else { return };
    site.use_directory();
    site.good("project create shop");
    site.create_vm("till --project shop");
    for line in ["backup create --all", "vm delete db --purge", "vm delete shop/till --purge"] {
        site.good(line);
    }
    let node = site.dev.nodes().remove(0);
    let root = format!("--endpoint unix:{}/api.sock", node["run_dir"].as_str().unwrap());
    site.good(&format!("{root} access close"));
    for (words, count) in [("otto --project shop", 1), ("olga", 2)] {
        let login =
            site.good(&format!("{root} access token create {words} --role operator")).trim().to_owned();
        site.variables = vec![
            ("HOLM_TOKEN", login),
            ("HOLM_ENDPOINTS", format!("https://{}", node["api"].as_str().unwrap())),
        ];
        site.good("backup restore --all");
        site.variables.clear();
        site.good(&format!("{root} vm show shop/till"));
        assert_eq!(site.list(&format!("{root} vm list --all-projects")).len(), count, "{words}");
    }
}

#[test]
fn restore_avoids_a_node_without_the_share_and_names_the_mount() {
    let Some(mut site) = Site::new(2) else { return };
    site.use_directory();
    site.good("vm delete db --purge");
    site.create_vm("till");
    // The scheduler then prefers n2.
    site.create_vm("busy --node n1");
    let data = site.write("till", 2 << 20, 5000);
    site.good("backup create till");
    site.good("vm delete till --purge");
    let missing = unmount(&mut site, 1);

    let warnings = site.warnings("backup restore --all --timeout 20s");
    assert!(warnings.contains(&missing), "{warnings}");
    assert_eq!(site.json("vm show till")["node"], "n1");
    assert!(used(&site.disk("till")) == data);
    site.bad("backup restore till --name copy --node n2", &["node n2", &missing]);
}

#[test]
fn serving_node_without_the_share_restores_a_vm_and_its_image() {
    let Some(mut site) = Site::new(2) else { return };
    site.use_directory();
    let data = site.write("db", 2 << 20, 5000);
    for line in ["backup create db", "vm delete db --purge", "image delete debian"] {
        site.good(line);
    }
    unmount(&mut site, 0);
    let node = site.dev.nodes().remove(0);
    site.good(&format!("--endpoint {} backup restore db --timeout 20s", node["api"].as_str().unwrap()));
    assert!(used(&site.disk("db")) == data);
}

#[test]
fn waiting_restore_names_the_share() {
    let Some(site) = Site::new(1) else { return };
    site.use_directory();
    site.good("backup create db");
    // The share goes away between the request and the placement.
    site.good("node cordon n1");
    site.good("backup restore db --name copy --no-wait");
    fs::rename(site.path("nas"), site.path("away")).unwrap();
    site.good("node uncordon n1");
    let waiting = until_some("the restore waits for the share", || {
        let running = site.list("operation list --state running");
        running
            .into_iter()
            .find(|it| it["kind"] == "restore" && it["progress"]["step"] == "waiting_for_repository")
    });
    let reason = format!("Node `n1` cannot read {}", site.path("nas").display());
    assert!(waiting["next_step"].as_str().is_some_and(|it| it.contains(&reason)), "{waiting}");
}
