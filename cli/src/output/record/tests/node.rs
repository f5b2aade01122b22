//! The output for nodes.

use holm_api::Node;

use super::*;

#[test]
fn drained_and_fenced_nodes_show_what_is_left() {
    let fenced = Node { up: false, fence: Some(fence()), ..node(3, "n3") };
    let orphans: Vec<_> = drained_node()
        .orphans
        .into_iter()
        .map(|orphan| orphan::OrphanOn { node: "n2".into(), orphan })
        .collect();
    let output = Output { format: Format::Table, now: NOW, width: None };
    let nodes = [drained_node(), fenced];
    insta::assert_snapshot!(
        output.render_list(&nodes)
            + &nodes.map(|node| output.render_one(&node)).join("\n")
            + &all_formats(&orphans)
            + &all_formats(&[drain()])
    );
}

#[test]
fn nodes_are_printed_in_all_formats() {
    insta::assert_snapshot!(all_formats(&[troubled_node(), node(1, "n1")]));
}

#[test]
fn a_list_of_nodes_fits_a_terminal_of_80_columns() {
    let output = Output { format: Format::Table, now: NOW, width: Some(80) };
    let text = output.render_list(&[fixtures::node(1, "n1")]);
    assert!(text.lines().all(|line| line.chars().count() <= 80), "{text}");
    insta::assert_snapshot!(text);
}
