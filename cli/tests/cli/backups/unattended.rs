//! `POST /v1/backups/{backup}/restore`, which the web page uses: the node completes the restore without a client.

use std::fs;

use holm_testing::until_some;
use serde_json::{Value, json};

use super::{Site, used};
use crate::vm_backup::files;

impl Site {
    /// Sends one request to the first node, and returns the status and the body.
    pub(super) fn restore(&self, backup: &str, body: &Value) -> (u16, Value) {
        self.restore_with_key(backup, body, &uuid::Uuid::new_v4().to_string())
    }

    fn restore_with_key(&self, backup: &str, body: &Value, key: &str) -> (u16, Value) {
        let address = self.list("node list")[0]["api_addr"].as_str().unwrap().to_owned();
        let agent =
            ureq::Agent::from(ureq::Agent::config_builder().proxy(None).http_status_as_error(false).build());
        let request = agent
            .post(format!("http://{address}/v1/backups/{backup}/restore"))
            .header("Idempotency-Key", key);
        let mut response = request.content_type("application/json").send(body.to_string()).unwrap();
        (response.status().as_u16(), response.body_mut().read_to_string().unwrap().parse().unwrap())
    }

    /// Returns the warnings.
    pub(super) fn begin_restore(&self, backup: &str, body: &Value) -> String {
        let (status, operation) = self.restore(backup, body);
        assert_eq!(status, 202, "{operation}");
        operation["warnings"].to_string()
    }

    pub(super) fn until_restored(&self, name: &str, status: &str) -> Value {
        until_some("the restore is closed", || {
            Some(self.json(&format!("vm show {name}")))
                .filter(|vm| vm["restore"].is_null() && vm["status"] == status)
        })
    }
}

#[test]
fn deleted_vm_returns_with_its_image_settings_and_password() {
    let Some(site) = Site::new(2) else { return };
    site.use_directory();
    fs::write(site.path("password"), "correct horse\r\n").unwrap();
    site.good("vm delete db --purge");
    site.create_vm("till --node n2 --password-file @/password --publish 8080:80 --protect");
    site.good("snapshot schedule till --every 1d --keep 3");
    let data = site.write("till", 4096, 1 << 20);
    site.good("backup create till");
    let backup = &site.backups("till")[0];

    let warnings = site.begin_restore(backup, &json!({"name": "copy", "off": true}));
    assert!(
        warnings.contains("without published port 8080:80")
            && warnings.contains("is not protected")
            && warnings.contains("sets the console password again"),
        "{warnings}"
    );
    assert_ne!(site.until_restored("copy", "SHUTOFF")["protected"], true);
    assert!(used(&site.disk("copy")) == data);
    assert_eq!(site.restore(backup, &json!({})).1["code"], "name_taken");
    let (status, refusal) = site.restore(backup, &json!({"name": "copy", "replace_disk": true}));
    assert_eq!(
        (status, refusal["detail"].as_str().unwrap()),
        (409, "the backup is of another VM than `copy`")
    );

    site.good("vm set till --unprotect");
    site.good("vm delete till copy --purge");
    site.good("image delete debian");
    assert!(site.begin_restore(backup, &json!({})).contains("image debian was imported from the backup"));
    let vm = site.until_restored("till", "ACTIVE");
    assert_eq!((&vm["protected"], &vm["snapshot_schedule"]["keep"]), (&json!(true), &json!(3)));
    assert_eq!(vm["ports"][0]["publish"], json!(["8080:80"]));
    assert!(used(&site.disk("till")) == data);

    files::add_quick_key(site.path("out"));
    let folder = site.json("vm backup till --to @/out").to_string();
    let record = walk(&site.path("out")).into_iter().find(|file| file.ends_with("vm.json")).expect(&folder);
    let record = files::record(record.parent().unwrap());
    let hash = record["vm"]["password_hash"].as_str().unwrap();
    let salt = hash.strip_prefix("$6$").unwrap().rsplit_once('$').unwrap().0;
    if !holm_testing::skips_without("the password's hash", &["openssl"]) {
        let options = ["passwd", "-6", "-salt", salt, "correct horse"];
        let expected = std::process::Command::new("openssl").args(options).output().unwrap().stdout;
        assert_eq!(hash, String::from_utf8_lossy(&expected).trim());
    }
}

#[test]
fn failed_restore_keeps_the_disk_and_names_the_cause() {
    let Some(site) = Site::new(1) else { return };
    site.use_directory();
    let saved = site.write("db", 0, 4 << 20);
    site.good("backup create db");
    let (backup, replace) = (&site.backups("db")[0], json!({"replace_disk": true}));
    assert_eq!(site.restore(backup, &replace).1["code"], "wrong_state", "the VM is running");
    site.good("vm stop db --force");
    site.write("db", 0, 4096);
    site.begin_restore(backup, &replace);
    site.until_restored("db", "ACTIVE");
    assert!(used(&site.disk("db")) == saved);

    site.good("vm stop db --force");
    let newer = site.write("db", 0, 4096);
    let largest = walk(&site.path("nas/data")).into_iter().max_by_key(|file| file.metadata().unwrap().len());
    fs::remove_file(largest.unwrap()).unwrap();
    let operation = site.restore(backup, &replace).1["id"].as_str().unwrap().to_owned();
    let ended = until_some("the restore has ended", || {
        Some(site.json(&format!("operation show {operation}"))).filter(|it| it["state"] != "running")
    });
    let message = ended["result"]["message"].as_str().unwrap();
    assert!(
        ended["state"] == "failed"
            && message.contains("missing")
            && message.ends_with("keeps the disk that it had"),
        "{ended}"
    );
    assert!(used(&site.disk("db")) == newer);
}

#[test]
#[ignore = "slow: waits for timers or retries"]
fn restore_outlasts_an_outage_of_the_repository_and_can_be_repeated() {
    let Some(site) = Site::new(1) else { return };
    site.use_directory();
    site.good("vm set db --protect");
    site.good("snapshot schedule db --every 1d --keep 3");
    site.good("backup schedule create daily --at 03:00 --vm db");
    site.write("db", 0, 4096);
    site.good("backup create db");
    let (backup, body) = (&site.backups("db")[0], json!({"name": "renamed"}));
    let id = site.json("vm show db")["id"].as_str().unwrap().to_owned();
    site.good("vm set db --unprotect");
    site.good("vm delete db --purge");
    site.good(&format!("backup schedule create daily --at 04:00 --vm {id} --replace"));

    let (_, begun) = site.restore_with_key(backup, &body, "once");
    fs::rename(site.path("nas"), site.path("away")).unwrap();
    until_some("the restore needs the repository, or has its disks", || {
        let operation = site.json(&format!("operation show {}", begun["id"].as_str().unwrap()));
        (operation["state"] != "running" || operation.to_string().contains("waiting_for_repository"))
            .then_some(())
    });
    fs::rename(site.path("away"), site.path("nas")).unwrap();
    let vm = site.until_restored("renamed", "ACTIVE");
    assert_eq!((&vm["protected"], &vm["snapshot_schedule"]["keep"]), (&json!(true), &json!(3)));

    let (status, repeated) = site.restore_with_key(backup, &body, "once");
    assert_eq!((status, &repeated["id"], &repeated["state"]), (202, &begun["id"], &json!("succeeded")));
}

pub(super) fn walk(dir: &std::path::Path) -> Vec<std::path::PathBuf> {
    let entries = fs::read_dir(dir).unwrap().map(|entry| entry.unwrap().path());
    entries.flat_map(|path| if path.is_dir() { walk(&path) } else { vec![path] }).collect()
}
