//! The cluster owns a restore, so its result depends neither on the client nor on how long that client stays.

use std::fs;
use std::io::{BufRead, BufReader, Read};
use std::process::Stdio;

use holm_testing::until_some;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use serde_json::{Value, json};

use super::{Site, used};
use crate::vm_backup::files;

impl Site {
    /// The messages of a command that must succeed.
    fn messages_of(&self, line: &str) -> String {
        let output = self.run(line);
        let messages = String::from_utf8_lossy(&output.stderr).into_owned();
        assert!(output.status.success(), "{line}: {messages}");
        messages
    }

    fn api_url(&self, path: &str) -> String {
        format!("http://{}{path}", self.list("node list")[0]["api_addr"].as_str().unwrap())
    }

    /// Backs the VM up to the repository and to a folder. Returns the backup's id and that folder.
    fn save_twice(&self, vm: &str) -> (String, String) {
        self.good(&format!("backup create {vm}"));
        files::add_quick_key(self.path("usb"));
        // A short disk is quick to pack and unpack.
        fs::File::options().write(true).open(self.disk(vm)).unwrap().set_len(1 << 20).unwrap();
        let folder = self.good(&format!("vm backup {vm} --to @/usb -o name"));
        (self.backups(vm).remove(0), folder.trim().to_owned())
    }

    /// Restores the VM `db` from a folder with two requests.
    fn restore_folder_over_rest(&self, folder: &str) {
        let agent = ureq::Agent::from(ureq::Agent::config_builder().proxy(None).build());
        let record = files::record(folder);
        let body = json!({"record": record, "upload": {"disk": record["disk"]}});
        agent
            .post(self.api_url("/v1/restores"))
            .content_type("application/json")
            .send(body.to_string())
            .unwrap();
        until_some("the VM has a node", || (self.json("vm show db")["status"] == "SHUTOFF").then_some(()));
        let upload = agent
            .put(self.api_url("/v1/vms/db/disk"))
            .header("Holm-Sha256", record["disk"]["sha256"].as_str().unwrap());
        upload.send(&files::read(folder, "disk.raw.zst")[..]).unwrap();
    }
}

/// A site whose VM `db` has the settings that a restore applies last.
fn site_with_settings() -> Option<Site> {
    let site = Site::new(1)?;
    site.use_directory();
    site.good("vm set db --protect --tag prod");
    site.good("snapshot schedule db --every 1d --keep 3");
    Some(site)
}

#[test]
fn interrupted_command_leaves_a_complete_restore() {
    let Some(site) = site_with_settings() else { return };
    for line in ["backup create db", "vm set db --unprotect", "vm delete db", "node maintenance n1 on"] {
        site.good(line);
    }
    // The restore cannot end while no node takes the VM.
    let id = site.json("backup restore db --no-wait")["restore"]["operation"].take();
    assert_eq!(site.restore(&site.backups("db")[0], &json!({})).1["id"], id);

    let mut command = site.command("backup restore db").stderr(Stdio::piped()).spawn().unwrap();
    let (mut errors, mut messages) = (BufReader::new(command.stderr.take().unwrap()), String::new());
    while !messages.contains("is operation") && errors.read_line(&mut messages).unwrap() > 0 {}
    kill(Pid::from_raw(command.id().try_into().unwrap()), Signal::SIGINT).unwrap();
    errors.read_to_string(&mut messages).unwrap();
    assert_eq!(command.wait().unwrap().code(), Some(3), "{messages}");
    let id = id.as_str().unwrap();
    for part in [id, "The cluster continues to restore VM db", "the trash has a copy of VM db"] {
        assert!(messages.contains(part), "{messages}");
    }

    let findings = String::from_utf8(site.run("check").stdout).unwrap();
    assert!(findings.contains(&format!("`holm operation show {id}`")), "{findings}");

    site.good("node maintenance n1 off");
    site.good(&format!("operation wait {id}"));
    let vm = site.json("vm show db");
    assert_eq!(
        json!([vm["power"], vm["protected"], vm["snapshot_schedule"]["keep"]]),
        json!(["on", true, 3])
    );
}

#[test]
fn restore_stays_in_the_project_of_its_backup() {
    let Some(site) = Site::new(1) else { return };
    site.use_directory();
    fs::write(site.path("private.raw"), vec![9; 1 << 20]).unwrap();
    site.good("project create beta");
    site.good("image import @/private.raw --project beta");
    site.good("vm create till --image private --memory 64M --disk 1G --project beta");
    let (backup, folder) = site.save_twice("till --project beta");
    let remove_from_beta = || {
        site.until_restored("beta/till", "ACTIVE");
        assert_eq!(site.good("image list -o name"), "debian\n");
        site.good("vm delete till --purge --project beta");
        site.good("image delete private --project beta");
    };
    remove_from_beta();
    for line in ["backup restore beta/till", &format!("vm restore {folder}")] {
        site.good(line);
        remove_from_beta();
    }
    site.begin_restore(&backup, &json!({}));
    remove_from_beta();

    site.bad("backup restore beta/till --project default --node n9", &["n9"]);
    assert_eq!(site.good("image list -o name"), "debian\n", "a refused restore imports no image");
    site.good("backup restore beta/till --project default --off");
    assert!(!site.good("image list --project beta -o name").contains("private"));
    site.good("backup restore beta/till --project default --off --name again");

    files::write_record(&folder, &files::record(&folder).to_string().replace("\"beta\"", "\"gone\""));
    site.bad(&format!("vm restore {folder}"), &["there is no project `gone`", "add --project"]);
    site.bad("vm restore till", &["`holm backup restore beta/till`"]);
    site.bad("vm restore @/nas", &["is a backup repository", "`holm backup restore VM`"]);
}

#[test]
fn advice_for_the_trash_names_an_image_that_was_imported_again() {
    let Some(site) = Site::new(1) else { return };
    site.use_directory();
    let (_, folder) = site.save_twice("db");
    site.good("vm delete db");
    site.good("image delete debian");
    let output = site.run(&format!("vm restore {folder} --no-wait"));
    let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    for part in ["--name NAME --image debian`", "VM db is being restored as of"] {
        assert!(text.contains(part), "{text}");
    }
}

#[test]
fn host_rule_that_contradicts_the_group_is_left_out() {
    let Some(site) = Site::new(1) else { return };
    site.use_directory();
    let create = |rest: &str| site.good(&format!("vm create {rest} --image debian --memory 64M --disk 1G"));
    site.good("group create apart --policy anti-affinity");
    create("web --group apart --same-host db");
    for line in ["backup create web", "vm delete web --purge", "vm delete db --purge"] {
        site.good(line);
    }
    create("db --group apart");
    let messages = site.messages_of("backup restore web --no-wait");
    assert!(messages.contains("VM web is restored without --same-host db"), "{messages}");
}

#[test]
fn disks_are_replaced_in_the_project_of_their_vm() {
    let Some(site) = Site::new(1) else { return };
    site.use_directory();
    site.good("project create beta");
    let vm = site.json("vm create till --image debian --memory 64M --disk 1G --project beta");
    site.good("backup create till --project beta");
    let body = json!({"backup": site.backups("till --project beta")[0], "options": {"stop": true}});
    let url = site.api_url(&format!("/v1/vms/{}/restore?dry_run=true", vm["id"].as_str().unwrap()));
    let agent = ureq::Agent::from(ureq::Agent::config_builder().proxy(None).build());
    let mut response = agent.post(url).content_type("application/json").send(body.to_string()).unwrap();
    let plan: Value = response.body_mut().read_to_string().unwrap().parse().unwrap();
    assert_eq!(plan["project"], "beta");
}

#[test]
fn command_and_request_give_equal_vms() {
    let Some(site) = site_with_settings() else { return };
    let disk = site.write("db", 4096, 4096);
    let (backup, folder) = site.save_twice("db");
    let settings = || {
        let vm = site.until_restored("db", "ACTIVE");
        let fields =
            ["project", "flavor", "image", "ports", "requested_node", "scheduling", "tags", "protected"];
        json!([fields.map(|field| &vm[field]), vm["snapshot_schedule"]["keep"]])
    };
    let (original, id) = (settings(), site.json("vm show db")["id"].take());
    let ways: [&dyn Fn(); 4] = [
        &|| drop(site.good("backup restore db")),
        &|| drop(site.begin_restore(&backup, &json!({}))),
        &|| drop(site.good(&format!("vm restore {folder}"))),
        &|| site.restore_folder_over_rest(&folder),
    ];
    for (way, restore) in ways.into_iter().enumerate() {
        site.good("vm set db --unprotect");
        site.good("vm delete db --purge");
        restore();
        assert_eq!(settings(), original, "way {way}");
        assert_eq!(site.json("vm show db")["origin"]["instance_id"], id, "way {way}");
        assert!(used(&site.disk("db")) == disk, "way {way}");
    }
}
