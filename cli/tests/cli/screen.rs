//! The commands for a VM's screen and its CDs.

use std::fs;
use std::process::Stdio;

use holm_testing::skips_without;
use serde_json::json;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;
use tokio::process::{Child, Command};

use crate::cluster::Cluster;
use crate::iso::make_isos;
use crate::program::test_server::Act;
use crate::program::{cluster, outcome, vm};

fn site() -> Option<Cluster> {
    let site = Cluster::down()?;
    site.good("dev up --nodes 1 --hypervisor simulated");
    Some(site)
}

/// Starts a command that keeps running, and returns the address that it prints.
async fn serve(site: &Cluster, line: &str) -> (Child, String) {
    let mut command = Command::from(site.command(line));
    let mut child = command.stdout(Stdio::piped()).stderr(Stdio::piped()).kill_on_drop(true).spawn().unwrap();
    let first = BufReader::new(child.stdout.take().unwrap()).lines().next_line().await.unwrap();
    let Some(address) = first else { panic!("{line}: {:?}", child.wait_with_output().await) };
    (child, address)
}

#[tokio::test]
async fn screen_is_suggested_and_then_serves_screenshots_and_several_viewers() {
    let Some(site) = site() else { return };
    fs::write(site.path("disk"), [1; 4096]).unwrap();
    site.good("image import @/disk --property os_type=windows");
    assert!(
        site.warnings("vm create till --image disk --memory 64M").contains("holm vm set till --screen true")
    );
    for line in ["vm screen till", "vm screenshot till @/till.png", "vm insert till @/none.iso"] {
        site.bad(line, &["holm vm set till --screen true"]);
    }
    assert!(!site.path("till.png").exists());
    assert!(site.warnings("vm set till --screen true").contains("holm vm reboot till"));
    site.good("vm reboot till");
    assert!(site.good("vm show till").contains("no USB driver"));

    site.good("vm screenshot till @/till.png");
    let png = fs::read(site.path("till.png")).unwrap();
    assert!(png.starts_with(b"\x89PNG"));
    assert_eq!(site.run("vm screenshot till -").stdout, png);
    let mut permissions = fs::metadata(site.path("till.png")).unwrap().permissions();
    permissions.set_readonly(true);
    fs::set_permissions(site.path("till.png"), permissions).unwrap();
    site.bad("vm screenshot till @/till.png", &["write-protected"]);

    let (_page, link) = serve(&site, "vm screen till").await;
    let id = site.json("vm show till")["id"].as_str().unwrap().to_owned();
    assert!(link.contains(&format!("/ui/vms/{id}/screen#link=")), "{link}");

    let (mut listener, address) = serve(&site, "vm screen till --listen 0").await;
    let address = address.strip_prefix("vnc://").unwrap();
    let mut viewers =
        [TcpStream::connect(address).await.unwrap(), TcpStream::connect(address).await.unwrap()];
    for viewer in &mut viewers {
        // The version, the security type None and a shared session. The response ends with the size, 640 by 480.
        viewer.write_all(b"RFB 003.008\n\x01\x01").await.unwrap();
        let mut received = [0; 22];
        viewer.read_exact(&mut received).await.unwrap();
        assert_eq!(&received, b"RFB 003.008\n\x01\x01\0\0\0\0\x02\x80\x01\xe0");
    }
    site.bad(&format!("vm screen till --listen {address}"), &["cannot listen", "--listen 0"]);
    listener.start_kill().unwrap();
    assert!(
        String::from_utf8_lossy(&listener.wait_with_output().await.unwrap().stderr).contains("no password")
    );
}

#[test]
fn cds_change_without_a_restart_unless_it_is_requested() {
    if skips_without("vm insert", &["xorriso"]) {
        return;
    }
    let Some(site) = site() else { return };
    make_isos(&site);
    let options = "--iso @/installer.iso --disk 1G --memory 64M";
    assert!(site.warnings(&format!("vm create text {options}")).contains("needs --screen"));
    assert!(site.good(&format!("vm create till {options} --screen")).contains("holm vm screen till"));
    for (line, expected) in [
        ("vm insert till @/data.iso --drive 2", json!(["installer", "data", 1])),
        ("vm eject till", json!([null, "data", 1])),
        ("vm insert till data", json!(["data", "data", 1])),
        ("vm eject till --drive 2", json!(["data", null, 1])),
        ("vm eject till --hard", json!([null, null, 2])),
    ] {
        let vm = site.json(line);
        assert_eq!(json!([vm["iso"]["name"], vm["second_iso"]["name"], vm["run"]]), expected, "{line}");
    }
    for line in ["vm eject till", "vm eject till --drive 2"] {
        assert!(site.good(line).contains("is already empty"), "{line}");
    }
    site.bad("vm eject text --drive 2", &["no ISO in drive 2"]);
    site.bad("vm insert till data --drive 3", &["must be 1 or 2"]);
    site.good("vm stop till --force");
    assert_eq!(site.json("vm insert till installer")["iso"]["name"], "installer");
}

#[tokio::test]
async fn incomplete_screenshot_keeps_the_earlier_file() {
    let (_server, endpoint) = cluster(|_| Act::Answer(200, "image/png", "half".into())).await;
    let dir = tempfile::tempdir().unwrap();
    let file = dir.path().join("web.png");
    fs::write(&file, "earlier").unwrap();
    let (code, ..) =
        outcome(&["vm", "screenshot", "web", file.to_str().unwrap(), "--endpoint", &endpoint]).await;
    assert_eq!((code, fs::read_to_string(&file).unwrap().as_str()), (1, "earlier"));
    assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 1);
}

#[tokio::test]
async fn older_release_is_named_as_the_cause() {
    let (_server, endpoint) = cluster(|got| match got.target.as_str() {
        "/v1/whoami" => Act::json(200, &json!({"name": "anna", "role": "operator", "project": null})),
        "/v1/vms/web" => Act::json(200, &vm("ACTIVE", None)),
        _ => Act::problem(404, "no_such_route", "there is no such path"),
    })
    .await;
    for command in ["screen web", "screenshot web -", "insert web tools", "eject web --drive 2"] {
        let line = format!("vm {command} --endpoint {endpoint}");
        let (code, _, errors) = outcome(&line.split(' ').collect::<Vec<_>>()).await;
        assert!(code == 1 && errors.contains("need Holm 0.6.0"), "{command}: {errors}");
    }
}

#[tokio::test]
async fn ejection_restarts_only_a_guest_that_is_known_to_have_no_drives() {
    for (present, route) in [(None, "/cds/1"), (Some(true), "/cds/1"), (Some(false), "/eject")] {
        let mut record = vm("ACTIVE", None);
        record["iso"] = json!({"id": record["id"], "name": "installer"});
        record["run_screen"] = json!({"present": present, "message": null, "pending_cds": []});
        let (_server, endpoint) = cluster(move |got| match got.target.as_str() {
            "/v1/vms/web" => Act::json(200, &record),
            target => Act::problem(409, "wrong_state", target),
        })
        .await;
        let (_, _, errors) = outcome(&["vm", "eject", "web", "--endpoint", &endpoint]).await;
        assert!(errors.contains(route), "{present:?}: {errors}");
    }
}

#[tokio::test]
async fn reader_is_refused_before_a_viewer_connects() {
    let (_server, endpoint) =
        cluster(|_| Act::json(200, &json!({"name": "monitor", "role": "reader", "project": null}))).await;
    let (code, _, errors) = outcome(&["vm", "screen", "web", "--listen", "0", "--endpoint", &endpoint]).await;
    assert!(code == 1 && errors.contains("requires the role support"), "{errors}");
}

#[tokio::test]
async fn start_without_the_screen_warns_even_before_the_node_has_reported_it() {
    for (verb, present) in [("start", None), ("reboot", Some(false))] {
        let mut record = vm("ACTIVE", None);
        record["screen"] = json!(true);
        record["run_screen"] =
            json!({"present": present, "message": present.map(|_| "no ROM"), "pending_cds": []});
        let status =
            json!(holm_api::vm::ScreenStatus { reason: Some("no ROM".into()), ..Default::default() });
        let (_server, endpoint) = cluster(move |got| {
            Act::json(200, if got.target.ends_with("/screen/status") { &status } else { &record })
        })
        .await;
        let (code, _, errors) = outcome(&["vm", verb, "web", "--endpoint", &endpoint]).await;
        assert!(code == 0 && errors.contains("warning: no ROM"), "{verb}: {errors}");
    }
}
