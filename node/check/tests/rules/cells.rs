//! The findings of a top about its cells.

use holm_api::check::Level;
use serde_json::json;

use crate::fixtures::{at, id};
use crate::{healthy, of};

#[test]
fn dead_node_fails_the_check_although_its_cell_reports_no_problems() {
    for (nodes_up, expected) in [(3, vec![Level::Note]), (2, vec![Level::Note, Level::Wrong])] {
        let cell = json!({
            "id": id(7), "name": "berlin", "enabled": true, "draining": false, "up": true,
            "up_changed_at": at("08:00:00"), "nodes": 3, "nodes_up": nodes_up, "vms": 0, "vms_coming": 0,
            "zones": {}, "labels": {}, "joined_at": at("08:00:00"), "revision": 9,
        });
        let mut observed = healthy();
        observed.cells.push(serde_json::from_value(cell).unwrap());
        let levels: Vec<_> = of(&observed, "cells").into_iter().map(|(level, _)| level).collect();
        assert_eq!(levels, expected);
    }
}
