//! The findings of a top about its cells.

use holm_api::check::Level;
use serde_json::json;

use crate::fixtures::{at, id};
use crate::{healthy, of};

#[test]
fn problems_of_an_older_cell_are_unknown() {
    let cell = json!({
        "id": id(7), "name": "berlin", "enabled": true, "draining": false, "up": true,
        "up_changed_at": at("08:00:00"), "nodes": 3, "nodes_up": 3, "vms": 0, "vms_coming": 0,
        "zones": {}, "labels": {}, "joined_at": at("08:00:00"), "revision": 9,
    });
    let mut observed = healthy();
    observed.cells.push(serde_json::from_value(cell).unwrap());
    let levels: Vec<_> = of(&observed, "cells").into_iter().map(|(level, _)| level).collect();
    assert_eq!(levels, [Level::Note]);
}
