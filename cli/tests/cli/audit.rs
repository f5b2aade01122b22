//! The audit log has one record for each action of a user.

use serde_json::Value;

use crate::lost_disks::{run, until};
use crate::vm_backup::Site;

/// The successful requests, oldest first, without their paths.
fn actions(site: &Site) -> Vec<String> {
    let records: Value = serde_json::from_str(&run(site, "access audit -o json")).unwrap();
    let done = records
        .as_array()
        .unwrap()
        .iter()
        .rev()
        .filter(|it| it["status"].as_u64().is_some_and(|status| status < 300));
    done.map(|it| {
        format!(
            "{} {} {}",
            it["what"].as_str().unwrap().split(' ').next().unwrap(),
            it["names"],
            it["dry_run"]
        )
    })
    .collect()
}

#[test]
fn each_action_is_one_record_with_names() {
    let Some(site) = Site::new() else { return };
    run(&site, "project create start");
    for line in [
        "snapshot create web --dry-run",
        "snapshot create web a",
        "vm migrate web --node n2 --max-pause 1m",
        "snapshot create web b",
    ] {
        run(&site, line);
    }
    run(&site, "vm delete web");
    until("the deletion is recorded", || {
        actions(&site).last().is_some_and(|last| last.starts_with("DELETE"))
    });
    let actions = actions(&site);
    let start = actions.iter().position(|action| action.contains("project start")).unwrap();
    assert_eq!(
        actions[start + 1..],
        [
            r#"POST ["VM web"] true"#,
            r#"POST ["VM web","snapshot a"] false"#,
            r#"POST ["VM web"] false"#,
            r#"POST ["VM web","snapshot b"] false"#,
            r#"DELETE ["VM web"] false"#,
        ]
    );
}
