//! Rollouts.

use holm_api::rollout::*;
use holm_api::site::{SiteChange, SitePlan};

#[test]
fn waves_are_totals_that_must_reach_every_cell() {
    let sizes =
        |text: &str, cells| wave_sizes(&text.split(',').map(str::to_owned).collect::<Vec<_>>(), cells);
    assert_eq!(sizes("1,10%,100%", 100), Ok(vec![1, 9, 90]));
    assert_eq!(sizes("1,10%,100%", 10), Ok(vec![1, 9]));
    assert_eq!(sizes("5, 50 %,99", 3), Ok(vec![3]));
    for text in ["1,10%", "0,100%", "101%", "half", ""] {
        assert!(sizes(text, 100).is_err(), "{text}");
    }
}

#[test]
fn cells_with_the_same_changes_form_one_group() {
    let cell = |(name, record): (&str, &str)| {
        let changes = vec![SiteChange { record: record.to_owned(), ..SiteChange::default() }];
        let plan = Some(SitePlan { changes, ..SitePlan::default() });
        CellPlan { cell: name.to_owned(), plan, ..CellPlan::default() }
    };
    let cells = [("a", "vms/db-a"), ("l", "vms/till-l"), ("s", "vms/till-s")].map(cell);
    let groups = RolloutPlan::new(String::new(), cells.into(), Vec::new()).groups;
    let groups: Vec<_> =
        groups.iter().map(|it| format!("{}: {}", it.cells.join(" "), it.changes[0].record)).collect();
    assert_eq!(groups, ["l s: vms/till-${cell}", "a: vms/db-a"]);
}
