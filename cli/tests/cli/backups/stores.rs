//! Repositories in real S3 servers, and the metrics about them.

use holm_store::{Bucket, BucketSettings, Store};

use super::Site;
use crate::s3::minio::Minio;
use crate::s3::proxy::{Fault, Proxy};
use crate::s3::rclone::Rclone;

#[test]
fn protection_needs_proof() {
    let Some(minio) = Minio::start("protection_needs_proof") else { return };
    let Some(mut site) = Site::new(1) else { return };
    let proxy = Proxy::start(minio.address);
    site.use_bucket(proxy.address);
    proxy.plan.lock().push(("DELETE /limited/ versionId", Fault::Error(501)));
    site.good("backup repository create limited s3://backups/limited --passphrase-file @/passphrase");
    proxy.plan.lock().push(("DELETE /berlin/ versionId", Fault::Error(500)));
    site.bad("backup check --repository offsite", &["no longer proves"]);
    site.good("backup check --repository offsite");
    minio.set_lock_mode("GOVERNANCE");
    site.good("backup repository create bypass s3://backups/bypass --passphrase-file @/passphrase");
    let found = ["offsite", "limited", "bypass"]
        .map(|name| site.json(&format!("backup repository show {name}"))["protection"].clone());
    assert_eq!(found, ["protected", "can-delete-versions", "can-delete-versions"]);
    let requests = proxy.requests.lock();
    assert!(requests.iter().all(|head| !head.contains("x-amz-bypass") || head.contains("/holm/probe?")));
}

#[test]
fn listing_that_omits_a_pack_costs_no_backup() {
    let Some(minio) = Minio::start("listing_that_omits_a_pack_costs_no_backup") else { return };
    let Some(mut site) = Site::new(1) else { return };
    let proxy = Proxy::start(minio.address);
    site.use_bucket(proxy.address);
    site.good("backup schedule create nightly --at 02:00 --keep-last 30 --no-drills");
    let run = || {
        let disk = site.write("db", 1 << 20, 1 << 20);
        site.good("backup schedule run nightly");
        site.until_idle();
        disk
    };
    let older = run();

    let variable = |name: &str| site.variables.iter().find(|it| it.0 == name).map(|it| it.1.clone());
    let settings = BucketSettings::from_variables(&variable).unwrap();
    let bucket = Bucket::open("backups", &settings, Default::default()).unwrap();
    let packs = || bucket.list("berlin/data").unwrap();
    let largest = packs().into_iter().max_by_key(|pack| pack.bytes).unwrap();
    *proxy.omitted.lock() = Some(largest.name.clone());
    assert!(!packs().contains(&largest));
    let newer = run();
    site.good("backup check");
    site.good("backup prune");
    site.until_idle();
    assert_eq!(site.json("backup repository show offsite")["problems"], serde_json::json!([]));

    *proxy.omitted.lock() = None;
    let backups = site.backups("db");
    assert_eq!(backups.len(), 2);
    site.assert_restores(&backups[0], &newer);
    site.assert_restores(&backups[1], &older);
}

#[test]
fn rclone_serves_a_repository() {
    let Some(rclone) = Rclone::start("rclone_serves_a_repository") else { return };
    let Some(mut site) = Site::new(1) else { return };
    site.use_bucket(rclone.address);
    site.write("db", 1 << 20, 3 << 20);
    site.good("backup create db");
    let disk = site.write("db", 1 << 20, 2 << 20);
    site.good("backup create db");
    site.good(&format!("backup delete {}", site.backups("db")[1]));
    site.good("backup prune");
    site.good("backup check --read-all");
    site.assert_restores("db", &disk);
    assert_eq!(site.json("backup repository show offsite")["protection"], "not-versioned");
}

#[test]
fn metrics_show_the_backup_the_drill_and_the_size() {
    let Some(site) = Site::new(1) else { return };
    site.use_directory();
    let url = format!("http://{}/metrics", site.list("node list")[0]["api_addr"].as_str().unwrap());
    let agent = ureq::Agent::from(ureq::Agent::config_builder().proxy(None).build());
    let sample = |name: &str| -> Option<u64> {
        let text = agent.get(&url).call().unwrap().into_body().read_to_string().unwrap();
        let line = text.lines().find(|line| line.starts_with(name))?;
        line.rsplit_once(' ')?.1.parse().ok()
    };
    let names = [
        r#"holm_vm_last_backup_timestamp_seconds{vm="db","#,
        r#"holm_vm_last_drill_timestamp_seconds{vm="db","#,
        r#"holm_backup_repository_stored_bytes{repository="nas"}"#,
    ];
    assert_eq!(names.map(sample), [None; 3]);
    for line in ["backup create db", "backup drill db", "backup check"] {
        site.good(line);
    }
    let [backup_s, drill_s, bytes] = names.map(|name| sample(name).expect(name));
    assert!((backup_s..backup_s + 600).contains(&drill_s), "{backup_s} {drill_s}");
    assert_eq!(site.json("backup repository show nas")["stored_bytes"], bytes);
}
