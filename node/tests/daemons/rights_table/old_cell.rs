//! A cell and a CLI of 0.5.0, which know neither the role support nor limits to cells.

use std::process::Command;

use holm_testing::released::folder_of;

use super::fleet::{Fleet, RELAY};
use super::holders::{Holder, PROJECT, REGION};
use super::oracle::Way;
use super::sweep;

const RELEASE: &str = "0.5.0";
const HELP_DESK: Holder = Holder { role: "support", project: Some(PROJECT), region: Some(REGION) };

#[tokio::test(flavor = "multi_thread")]
async fn every_route_of_an_old_cell_respects_the_limits() {
    let Some(folder) = folder_of(RELEASE, "every_route_of_an_old_cell_respects_the_limits") else { return };
    let fleet = Fleet::start(Some(&folder)).await;
    assert_eq!(fleet.cell.daemon.get("/v1/cluster").await.expect(200).json["version"], 8);
    sweep::run(&fleet, &[Way::Cell, Way::VmRoute, Way::Relay]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn top_enforces_the_limits_that_an_old_cell_would_ignore() {
    let Some(folder) = folder_of(RELEASE, "top_enforces_the_limits_that_an_old_cell_would_ignore") else {
        return;
    };
    let fleet = Fleet::start(Some(&folder)).await;
    let copies: Vec<_> = fleet.cell.token_names().await.into_iter().collect();
    assert_eq!(
        copies,
        [
            "administrator-all-all",
            "operator-all-all",
            "operator-default-all",
            "operator-depot-all",
            "reader-all-all",
            "reader-default-all",
            "reader-depot-all",
        ]
    );

    let download = format!("{RELAY}/v1/images/till/data");
    for holder in Holder::all() {
        let may = holder.has_role("operator") && holder.has_project() && holder.has_cell();
        let response = fleet.client(&fleet.top, Some(holder)).send("GET", &download, "").await;
        assert_eq!(response.status.as_u16(), if may { 200 } else { 403 }, "{}", holder.name());
    }

    let (mut desk, cell) = (fleet.client(&fleet.top, Some(HELP_DESK)), &fleet.cell.daemon);
    let who = desk.send("GET", &format!("{RELAY}/v1/whoami"), "").await.expect(200).json;
    assert_eq!(who["effective_role"], "support");
    desk.send("POST", "/v1/vms/till@berlin/reboot", r#"{"hard": true}"#).await.expect(202);
    assert_eq!(cell.get("/v1/vms/till").await.json["run"], 2);

    cell.delete("/v1/vms/till").await.expect(202);
    cell.until("the VM is in the trash", async |cell| {
        let trash = cell.get("/v1/trash").await.json;
        (trash["items"][0]["status"] == "stored" && trash["items"][0]["kind"] == "vm").then_some(())
    })
    .await;
    let restore = format!("{RELAY}/v1/trash/till/restore");
    for refused in [r#"{"replace_disk": true}"#, r#"{"name": "other"}"#, r#"{"kernel": "till"}"#] {
        desk.send("POST", &restore, refused).await.expect(403);
    }
    desk.send("POST", &restore, "{}").await.expect(202);
    cell.until_status("till", "ACTIVE").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn old_cli_lists_tokens_and_reads_the_audit_log() {
    let Some(folder) = folder_of(RELEASE, "old_cli_lists_tokens_and_reads_the_audit_log") else { return };
    let fleet = Fleet::start(None).await;
    let mut desk = fleet.client(&fleet.top, Some(HELP_DESK));
    desk.send("DELETE", "/v1/vms/till@berlin", "").await.expect(403);
    desk.send("POST", "/v1/vms/till@berlin/reboot", r#"{"hard": true}"#).await.expect(202);

    let name = HELP_DESK.name();
    for daemon in [&fleet.top.daemon, &fleet.cell.daemon] {
        let holm = |words: &[&str]| {
            let endpoint = format!("unix:{}", daemon.run_dir().join("api.sock").display());
            let mut command = Command::new(folder.join("holm"));
            command.env_clear().env("HOME", daemon.path()).arg("--endpoint").arg(endpoint).args(words);
            let output = command.output().expect("the released CLI can be run");
            assert!(output.status.success(), "{output:?}");
            String::from_utf8_lossy(&output.stdout).into_owned()
        };
        let tokens = holm(&["access", "token", "list"]);
        assert!(tokens.lines().any(|line| line.starts_with(&name) && line.contains(" reader ")), "{tokens}");
        daemon
            .until("the old CLI shows the reboot", async |_| {
                let log = holm(&["access", "audit"]);
                log.lines().any(|line| line.contains(&name) && line.contains("/reboot")).then_some(())
            })
            .await;
    }
}
