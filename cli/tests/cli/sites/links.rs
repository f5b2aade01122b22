//! What a top shows about its cells, and the commands that keep them connected.

use holm_testing::until_some;

use super::rollouts::join;
use super::wanted::{back_up, restore, roll_out};
use crate::cluster::Cluster;

fn until_shown(cluster: &Cluster, line: &str, text: &str, is_shown: bool) {
    until_some(&format!("whether `{line}` shows `{text}` is {is_shown}"), || {
        let output = String::from_utf8(cluster.run(line).stdout).unwrap();
        (!output.is_empty() && output.contains(text) == is_shown).then_some(())
    });
}

#[test]
fn cell_reconnects_to_a_restored_top_which_reports_that_it_is_ahead() {
    let Some(top) = Cluster::up(1) else { return };
    top.bad("cell standby a/b", &["HOST:PORT"]);
    assert!(top.good("cell standby top.example.com").contains("are now top.example.com:7460"));
    assert!(top.good("cell standby").contains("top.example.com:7460"));
    assert!(top.good("cell standby --clear").contains("no standby addresses"));
    let cell = join(&top, "north", None);
    let address = top.dev.nodes()[0]["api"].as_str().unwrap().to_owned();
    cell.bad(&format!("cell standby {address}"), &["only a top"]);
    top.bad(&format!("cell reconnect {address}"), &["not a cell"]);

    let roll_out_text = |text: &str| {
        top.put(
            "site.yaml",
            format!("version: 1\nname: shop\nsecurity_groups: [{{name: tills, description: {text}}}]\n"),
        );
        roll_out(&top, "");
    };
    roll_out_text("one");
    until_shown(&top, "cell list", "shop: 1   none", true);
    back_up(&top);
    roll_out_text("two");
    restore(&top);
    assert!(cell.good(&format!("cell reconnect {address}")).contains("cell north has reached its top"));
    until_shown(&top, "cell list", "shop: 2 (ahead, wanted 1)", true);
    until_shown(&top, "check -o json", "cell-ahead", true);
    roll_out_text("three");
    until_shown(&top, "check -o json", "cell-ahead", false);
    until_shown(&cell, "check -o json", "this cell reconnects", false);
    drop(top);
    until_shown(&cell, "check -o json", "this cell reconnects", true);
}
