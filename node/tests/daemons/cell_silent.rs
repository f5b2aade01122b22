//! A cell whose link is cut without notice: its connections to the top stay open, and carry nothing.

use nix::sys::signal::Signal;
use serde_json::json;

use crate::cells::{listed, top_with_cells, until_cell, until_listed, vm};

#[tokio::test(flavor = "multi_thread")]
async fn requests_about_a_vm_of_a_silent_cell_name_the_cell_and_have_no_effect() {
    let (top, cells) = top_with_cells(&["berlin"]).await;
    top.post("/v1/vms", vm("web")).await.expect(202);
    until_listed(&top, &[listed("web", "berlin", "ACTIVE")]).await;
    cells[0].signal(Signal::SIGSTOP);
    // Before and after the top has marked the cell as away.
    for is_marked in [false, true] {
        if is_marked {
            until_cell(&top, "berlin", false).await;
        }
        let (stop, shown, log, explained) = tokio::join!(
            top.post("/v1/vms/web/stop", json!({"force": true})),
            top.get("/v1/vms/web"),
            top.get("/v1/vms/web/log"),
            top.get("/v1/vms/web/explain"),
        );
        let shown = shown.expect(200).json;
        assert_eq!((&shown["cell"], &shown["cell_up"]), (&json!("berlin"), &json!(false)));
        assert_eq!((&shown["status"], &shown["node_up"]), (&json!("ACTIVE"), &json!(false)));
        for refused in [stop, log, explained] {
            let detail = refused.expect(502).json["detail"].to_string();
            assert!(detail.contains("VM `web` is in cell `berlin`, which is unreachable"), "{detail}");
        }
    }
    cells[0].signal(Signal::SIGCONT);
    let shown = top
        .until("the cell responds", async |top| {
            Some(top.get("/v1/vms/web").await.json).filter(|shown| shown["cell_up"] == true)
        })
        .await;
    assert_eq!(shown["power"], "on", "the refused stop never reached the cell");
}
