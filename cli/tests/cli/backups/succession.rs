//! A VM that replaces another on purpose continues its history of backups.

use std::fs;

use super::site_loss::{assert_disk, new_node};
use super::{Site, used};

fn apply(site: &Site, revision: u32, options: &str) {
    let file = format!(
        "version: 1\nname: shop\nvolumes: [{{name: data, size: 1G}}]\nvms: [{{name: db, image: debian, memory: 64M, disk: 1G, \
         volumes: [data], user_data: \"#!/bin/sh\\necho {revision}\"}}]\n"
    );
    fs::write(site.path("site.yaml"), file).unwrap();
    site.good(format!("apply -f @/site.yaml {options}").trim());
}

/// A site whose file has created `db`, with the data and the id of its backup.
fn declared(keep_last: u32) -> Option<(Site, Vec<u8>, String)> {
    let site = Site::new(1)?;
    site.good("vm delete db --purge");
    apply(&site, 1, "");
    site.use_schedule(&format!("--keep-last {keep_last}"));
    let (data, backup) = (site.write("db", 2 << 20, 5000), site.run_nightly());
    Some((site, data, backup))
}

fn assert_restores_in_place(site: &Site, data: &[u8]) -> String {
    site.write("db", 4 << 20, 5000);
    let warnings = site.warnings("backup restore db --replace-disk --stop");
    assert!(used(&site.disk("db")) == data, "{warnings}");
    warnings
}

#[test]
fn replaced_vm_is_restored_by_name() {
    let Some((site, _, earlier)) = declared(1) else { return };
    apply(&site, 2, "--allow-replace");
    let data = site.write("db", 3 << 20, 5000);
    site.run_nightly();
    let warnings = assert_restores_in_place(&site, &data);
    assert!(warnings.contains(&earlier[..8]), "{warnings}");
}

#[test]
fn only_the_last_backup_of_a_replaced_vm_stays() {
    let Some((site, ..)) = declared(2) else { return };
    let last = site.run_nightly();
    apply(&site, 2, "--allow-replace");
    let (first, second) = (site.run_nightly(), site.run_nightly());
    assert_eq!(site.backups("db"), [second, first, last]);
}

#[test]
fn last_backup_stays_if_a_rebuild_precedes_the_replacement() {
    let Some((site, _, last)) = declared(1) else { return };
    site.good("vm rebuild db --image debian");
    apply(&site, 2, "--allow-replace");
    let newest = site.run_nightly();
    assert_eq!(site.backups("db"), [newest, last]);
}

#[test]
fn restore_from_before_a_replacement_warns() {
    let Some((site, data, _)) = declared(1) else { return };
    apply(&site, 2, "--allow-replace");
    let warnings = assert_restores_in_place(&site, &data);
    assert!(warnings.contains("that VM db has replaced"), "{warnings}");
}

#[test]
fn replacement_does_not_hide_an_earlier_accident() {
    let Some((site, _, real)) = declared(1) else { return };
    site.good("vm delete db --purge");
    apply(&site, 1, "--revert-edits");
    site.run_nightly();
    apply(&site, 2, "--allow-replace");
    site.run_nightly();
    site.bad("backup restore db --replace-disk --stop", &[&format!("holm backup restore {}", &real[..8])]);
}

#[test]
fn vm_that_returns_from_the_trash_succeeds_its_replacement() {
    let Some((site, data, _)) = declared(1) else { return };
    apply(&site, 2, "--allow-replace");
    let rejected = site.run_nightly();
    site.good("vm delete db --purge");
    site.good("trash restore db");
    let warnings = assert_restores_in_place(&site, &data);
    assert!(warnings.contains(&rejected[..8]) && warnings.contains("is newer than"), "{warnings}");
}

#[test]
fn state_from_before_a_replacement_learns_of_it_from_the_backup() {
    let Some((mut site, ..)) = declared(1) else { return };
    site.good("backup recover @/nas --to @/state");
    apply(&site, 2, "--allow-replace");
    let data = site.write("db", 3 << 20, 5000);
    site.run_nightly();
    site.good("dev down");
    let _node = new_node(&mut site);
    site.good("node remove n1 --confirm-node-off");
    let warnings = site.warnings("backup restore --all");
    assert!(!warnings.contains("lacks the data"), "{warnings}");
    site.good("backup restore db --replace-disk --stop");
    assert_disk(&site, "db", &data);
}

#[test]
fn vm_that_returns_next_to_its_replacement_keeps_its_backups() {
    let Some((site, _, earlier)) = declared(1) else { return };
    apply(&site, 2, "--allow-replace");
    site.good("trash restore db --name old");
    assert_eq!(site.backups("old"), [earlier]);
    assert_eq!(site.json("vm show db")["origin"]["predecessors"], serde_json::json!([]));
}

#[test]
fn user_records_a_replacement_that_was_made_by_hand() {
    let Some(site) = Site::new(1) else { return };
    site.use_schedule("--keep-last 1");
    let earlier = site.run_nightly();
    let advice = format!("backup inherit {} --vm db --project default", &earlier[..8]);
    site.create_vm("other");
    site.bad(&format!("backup inherit {earlier} --vm other"), &["belongs to VM db"]);
    site.good("project create shop");
    site.create_vm("db --project shop");
    site.good("vm delete db --purge");
    site.bad(&format!("backup inherit {earlier} --vm shop/db"), &["in project shop"]);

    site.create_vm("db");
    let data = site.write("db", 3 << 20, 5000);
    site.run_nightly();
    site.bad("backup restore db --replace-disk --stop", &[&format!("`holm {advice}`")]);
    site.good("snapshot create db before");
    site.good(&advice);
    site.good(&advice);
    site.good("vm stop db --force");
    site.good("snapshot restore db before");
    assert_eq!(site.json("vm show db")["origin"]["predecessors"].as_array().unwrap().len(), 1);
    assert_restores_in_place(&site, &data);
    assert!(site.backups("db").contains(&earlier));
}

#[test]
fn restore_by_name_warns_after_a_rebuild() {
    let Some((site, _, earlier)) = declared(2) else { return };
    site.good("vm rebuild db --image debian");
    site.run_nightly();
    let warnings = site.warnings("backup restore db --name copy --off");
    assert!(warnings.contains("new root disk") && warnings.contains(&earlier[..8]), "{warnings}");
}
