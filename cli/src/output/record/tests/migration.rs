//! The output for migrations.

use holm_api::{MigrationCost, MigrationObstacle, MigrationPlan, Vm, VmMigration};

use super::*;

const TABLE: Output = Output { format: Format::Table, now: NOW, width: None };

fn obstacle(node: &str, message: &str) -> MigrationObstacle {
    MigrationObstacle { node: Some(node.into()), message: message.into() }
}

#[test]
fn plans_show_the_cost_or_the_obstacles() {
    let cost = MigrationCost {
        disk_bytes: 2 << 30,
        snapshot_bytes: 0,
        memory_bytes: 512 << 20,
        expected_pause_ms: Some(5369),
    };
    let possible = MigrationPlan {
        vm: "web".into(),
        from: "n1".into(),
        to: Some("n2".into()),
        live: true,
        summary: "VM web can migrate live from n1 to n2".into(),
        obstacles: vec![obstacle("n3", "the node is down")],
        cold_alternative: None,
        cost: Some(cost),
        simulated: true,
        warnings: Vec::new(),
    };
    let impossible = MigrationPlan {
        to: None,
        summary: "VM web cannot migrate live from n1".into(),
        obstacles: (2..14).map(|n| obstacle(&format!("n{n}"), "the node's CPU lacks avx2")).collect(),
        cold_alternative: Some("n2".into()),
        cost: None,
        simulated: false,
        ..possible.clone()
    };
    insta::assert_snapshot!([possible, impossible].map(|plan| TABLE.render_one(&plan)).join("\n"));
}

#[test]
fn list_marks_migrating_vms() {
    let migrating = |name: &str, to: Option<&str>| {
        let migration =
            VmMigration { operation: id(9), from: "n1".into(), to: to.map(Into::into), live: to.is_some() };
        Vm { name: name.into(), migration: Some(migration), ..active() }
    };
    insta::assert_snapshot!(TABLE.render_list(&[migrating("web", Some("n2")), migrating("db", None)]));
}
