//! Runs, drills, changed blocks, rights and cells.

use std::fs;
use std::process::Command;
use std::time::{Duration, SystemTime};

use holm_harness::disk::{Disk, FileSystem};
use holm_testing::{send_signal, skip, until_some};
use nix::sys::signal::Signal;

use super::{PASSPHRASE, Site, used};
use crate::s3::minio::{self, Minio};

/// The time of day in UTC that many minutes from now.
fn in_minutes(minutes: u64) -> String {
    humantime::format_rfc3339(SystemTime::now() + Duration::from_secs(minutes * 60)).to_string()[11..16]
        .to_owned()
}

#[test]
fn restic_restores_the_disk_from_s3_also_after_a_prune() {
    let Some(minio) = Minio::start("restic_restores_the_disk_from_s3_also_after_a_prune") else { return };
    let Some(mut site) = Site::new(2) else { return };
    site.use_bucket(minio.address);
    site.good("backup repository set offsite --grace 0s");
    site.good("backup schedule create nightly --at 02:00 --keep-last 1 --no-drills");
    for (round, length) in [9 << 20, 6 << 20].into_iter().enumerate() {
        let expected = site.write("db", 1 << 20, length);
        site.good("backup schedule run nightly");
        site.until_idle();
        let [id] = &site.backups("db")[..] else { panic!("one backup is kept") };
        if site.restic(&minio, "check --read-data").is_some() {
            site.restic(&minio, &format!("restore {id} --sparse --target {round}"));
            assert!(used(&site.path(&format!("{round}/disks/root.raw"))) == expected);
        }
        site.assert_restores("db", &expected);
    }
    let repository = site.json("backup repository show offsite");
    assert_eq!(
        (&repository["protection"], &repository["problems"]),
        (&"protected".into(), &serde_json::json!([]))
    );
    assert!(repository["stored_bytes"].as_u64().unwrap() < 10 << 20, "{repository}");

    let logs =
        site.dev.nodes().into_iter().map(|node| fs::read_to_string(node["log"].as_str().unwrap()).unwrap());
    let lines =
        ["events", "access audit", "operation list", "backup repository list", "backup list --all-projects"];
    for text in logs.chain(lines.map(|line| site.good(&format!("{line} -o json")))) {
        assert!(
            ![PASSPHRASE, minio::KEY, minio::SECRET].iter().any(|secret| text.contains(secret)),
            "{text}"
        );
    }
}

#[test]
#[ignore = "slow: waits for timers or retries"]
fn planned_run_outlives_the_leader_waits_for_its_window_and_names_its_omissions() {
    let Some(site) = Site::new(3) else { return };
    site.use_directory();
    site.good(&format!(
        "backup repository set nas --window {}-{} --time-zone UTC",
        in_minutes(60),
        in_minutes(61)
    ));
    site.good(&format!(
        "backup schedule create soon --at {},{} --time-zone UTC --no-drills",
        in_minutes(1),
        in_minutes(2)
    ));
    site.create_vm("later --node n2");
    site.create_vm("scratch --tag no-backup");
    site.good("volume create spare --size 1G --no-backup");
    site.good("vm migrate db --node n2");
    let leader = site
        .dev
        .nodes()
        .iter()
        .position(|node| node["name"] == site.json("cluster status")["leader"]["name"])
        .unwrap();
    send_signal(site.dev.pid(leader), Signal::SIGKILL);
    site.good("dev up");
    let id = until_some("the run has begun", || {
        site.json("backup schedule show soon")["last_run"].as_str().map(str::to_owned)
    });
    assert_eq!(site.json(&format!("operation show {id}"))["progress"]["step"], "waiting_for_repository");
    site.good("backup repository set nas --no-window");
    let result = site.good(&format!("operation wait {id}"));
    for part in [
        "Saved 2 VMs and the cluster state",
        "VM scratch, which has the tag no-backup",
        "volume spare, which is left out of backups",
    ] {
        assert!(result.contains(part), "{result}");
    }
}

#[test]
fn drill_boots_a_copy_with_its_volumes_and_leaves_nothing() {
    let Some(site) = Site::new(2) else { return };
    site.good("volume create data --size 1G");
    site.good("vm attach db data");
    site.use_directory();
    site.good("backup schedule create nightly --at 02:00");
    site.good("backup schedule run nightly");
    let drilled = until_some("the drill has passed", || {
        site.list("backup status")[0]["last_drill_at"].as_str().map(str::to_owned)
    });
    site.good("vm set db --metadata drill-expect=READY --metadata drill-timeout=1s");
    site.bad("backup drill db", &["did not show `READY` within 1s"]);
    let status = site.list("backup status").remove(0);
    assert!(
        status["last_drill_at"] == drilled
            && status["problems"][0].as_str().unwrap().contains("holm backup drill db"),
        "{status}"
    );
    let check = || String::from_utf8(site.command("check").output().unwrap().stdout).unwrap();
    assert!(check().contains("VM db has failed its restore drill"));
    site.good("vm set db --tag no-drill");
    assert!(!check().contains("VM db has failed its restore drill"));
    let names = || ["vm", "volume", "trash"].map(|noun| site.good(&format!("{noun} list -o name")));
    until_some("the temporary VMs are gone", || (names() == ["db\n", "data\n", ""]).then_some(()));
}

#[test]
fn drill_gets_no_screen() {
    let Some(site) = Site::new(1) else { return };
    site.use_directory();
    site.good("vm set db --screen true --metadata drill-expect=READY");
    site.good("backup create --all");
    let mut drill = site.command("backup drill db").spawn().unwrap();
    let copy = until_some("the drill's VM exists", || {
        site.list("vm list").into_iter().find(|vm| vm["name"] != "db")
    });
    drill.kill().unwrap();
    drill.wait().unwrap();
    assert!(copy["screen"].is_null(), "{copy}");
}

#[test]
fn scheduled_drill_stays_in_the_project_of_its_vm() {
    let Some(site) = Site::new(1) else { return };
    site.use_directory();
    site.good("project create shop");
    site.create_vm("till --project shop");
    site.good("backup schedule create nightly --at 02:00 --only-project shop");
    site.good("backup schedule run nightly");
    let drill = until_some("the drill has ended", || {
        let mut operations = site.list("operation list --project shop").into_iter();
        operations.find(|it| it["kind"] == "backup-drill" && it["state"] != "running")
    });
    assert_eq!((&drill["project"], &drill["state"]), (&"shop".into(), &"succeeded".into()));
}

#[test]
fn only_changed_blocks_are_read_on_xfs_and_btrfs() {
    for file_system in [FileSystem::Xfs, FileSystem::Btrfs] {
        if let Some(reason) = file_system.missing() {
            skip("only_changed_blocks_are_read_on_xfs_and_btrfs", reason);
            continue;
        }
        let (dir, mut disk) = (tempfile::tempdir().unwrap(), None);
        let site = Site::with(1, |site| {
            send_signal(site.dev.pid(0), Signal::SIGKILL);
            let (vms, mounted) = (site.data_dir(&"n1".into()).join("vms"), dir.path().join("mount"));
            let disk =
                disk.insert(Disk::with(file_system, 32 << 30, dir.path().join("disk"), mounted).unwrap());
            fs::create_dir_all(disk.bound_dir()).unwrap();
            assert!(
                Command::new("cp")
                    .arg("-a")
                    .arg(vms.join("."))
                    .arg(disk.bound_dir())
                    .status()
                    .unwrap()
                    .success()
            );
            disk.bind(&vms).unwrap();
            site.good("dev up");
        });
        let Some(site) = site else { return };
        site.use_directory();
        let back_up = || {
            site.good("backup create db");
            site.list("backup list")[0]["read_bytes"].as_u64().unwrap() >> 10
        };
        site.write("db", 1 << 20, 8 << 20);
        assert!(back_up() >= 9 << 10);
        site.write("db", (3 << 20) + 5000, 100);
        let punch = Command::new("fallocate")
            .args(["--punch-hole", "--offset", "5M", "--length", "1028K"])
            .arg(site.disk("db"))
            .status();
        assert!(punch.unwrap().success());
        send_signal(site.dev.pid(0), Signal::SIGKILL);
        site.good("dev up");
        assert_eq!((back_up(), back_up()), (128, 0), "{file_system:?}");
        site.assert_restores("db", &used(&site.disk("db")));
        let baselines = site.data_dir(&"n1".into()).join("vms/backup-baselines");
        site.good("vm delete db --purge");
        until_some("the baseline is gone", || {
            fs::read_dir(&baselines).unwrap().next().is_none().then_some(())
        });
        send_signal(site.dev.pid(0), Signal::SIGKILL);
        drop(disk);
    }
}

#[test]
fn operator_sees_only_the_backups_of_the_own_project() {
    let Some(site) = Site::new(1) else { return };
    site.use_directory();
    site.good("project create shop");
    site.create_vm("till --project shop");
    let run = site.json("backup create --all")["id"].as_str().unwrap().to_owned();
    let (foreign, own) = (site.backups("db").remove(0), site.backups("shop/till").remove(0));
    site.bad(&format!("backup delete {own}"), &["newest intact backup", "--force"]);
    let socket = format!("--endpoint unix:{}/api.sock", site.dev.nodes()[0]["run_dir"].as_str().unwrap());
    site.good(&format!("access close {socket}"));
    let call = |project: &str, method: &str, path: &str| {
        let name = format!("t{}", uuid::Uuid::new_v4().simple());
        let token =
            site.json(&format!("access token create {name} --role operator --project {project} {socket}"))["token"]
                .clone();
        let url = format!("https://{}/v1/{path}", site.dev.nodes()[0]["api"].as_str().unwrap());
        let request = ureq::http::Request::builder()
            .method(method)
            .uri(url)
            .header("authorization", format!("Bearer {}", token.as_str().unwrap()));
        let tls = crate::any_certificate::tls();
        let agent: ureq::Agent = ureq::Agent::config_builder()
            .tls_config(tls)
            .proxy(None)
            .http_status_as_error(false)
            .build()
            .into();
        let mut response = agent.run(request.body(()).unwrap()).unwrap();
        (response.status().as_u16(), response.body_mut().read_to_string().unwrap())
    };
    for path in ["backups", "backups?vm=db", "backups?vm=default/db", "backup-status"] {
        let (status, body) = call("shop", "GET", path);
        assert!(status == 200 && !body.contains("\"db\""), "{path}: {body}");
    }
    assert_eq!(call("shop", "GET", &format!("backups/{own}/record")).0, 200);
    for (method, rest) in
        [("GET", ""), ("GET", "/record"), ("GET", "/file?path=/"), ("GET", "/images/a"), ("POST", "/drill")]
    {
        assert_eq!(call("shop", method, &format!("backups/{foreign}{rest}")).0, 404, "{rest}");
    }
    assert_eq!(call("shop", "DELETE", &format!("backups/{own}?force=true")).0, 403);
    assert_eq!(
        call("default", "GET", &format!("operations/{run}")).0,
        404,
        "its result names the VMs of all projects"
    );
}

#[test]
fn top_shows_the_age_of_a_cells_backups_and_does_not_make_them() {
    let (Some(top), Some(cell)) = (Site::new(1), Site::new(1)) else { return };
    top.use_directory();
    cell.use_directory();
    cell.good(&format!(
        "cell join {} --name berlin --accept-equal-names",
        top.good("cell token create").trim()
    ));
    top.create_vm("till --cell berlin");
    let shown = || top.list("cell list").remove(0);
    until_some("the top knows both VMs", || (shown()["vms_without_backup"] == 2).then_some(()));
    top.bad("backup create till", &["each cell makes its own backups"]);
    assert!(top.good("backup create --all").contains("Not saved: the VMs of cells"));
    cell.good("backup create --all");
    until_some("the top knows the backups", || (shown()["vms_without_backup"] == 0).then_some(()));
    assert!(shown()["oldest_backup_at"].is_string());
}

#[test]
fn set_changes_only_the_given_settings_of_a_schedule() {
    let Some(site) = Site::new(1) else { return };
    site.use_directory();
    let mut expected =
        site.json("backup schedule create daily --at 03:00 --time-zone Asia/Tokyo --vm db --no-drills");
    let changed = site.json("backup schedule set daily --keep-daily 30");
    (expected["keep"]["daily"], expected["revision"]) = (30.into(), changed["revision"].clone());
    assert_eq!(changed, expected);
    assert_eq!(site.json("backup schedule set daily --all-vms")["vms"].to_string(), "[]");
}
