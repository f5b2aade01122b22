//! The number of problems of each kind. A scrape contacts no other node, so only this node's disk is measured.

use std::collections::BTreeMap;

use holm_model::alert::AlertKind;
use holm_model::alerts::Readings;
use holm_node_base::app::App;
use holm_node_ops::Project;
use holm_node_ops::cell_limit::visible_problems;
use holm_node_ops::usage::current::own_disk_percent;

use super::text::Text;

pub fn render(text: &mut Text, app: &App, project: &Project) {
    let own = app.raft.node_id();
    let readings = Readings {
        disk_percent: own_disk_percent(app).map(|used| (own, used)).into_iter().collect(),
        without_quorum: app.raft.status().borrow().leader.is_none().then_some(own),
        ..app.readings()
    };
    let mut counts: BTreeMap<_, u64> =
        AlertKind::ALL.iter().map(|kind| ((*kind, kind.severity()), 0)).collect();
    for problem in visible_problems(&app.raft.state().state, project, &readings) {
        *counts.entry((problem.kind, problem.severity)).or_default() += 1;
    }
    text.family("holm_problems", "gauge", "Problems of the cluster, by kind and severity.");
    for ((kind, severity), count) in counts {
        text.sample("holm_problems", &[("kind", &kind.as_str()), ("severity", &severity.as_str())], count);
    }
}
