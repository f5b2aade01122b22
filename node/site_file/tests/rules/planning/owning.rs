//! The ownership of list items, and of settings that a file removes.

use std::collections::BTreeMap;

use holm_api::site::{Action, Effect, Link, LocalEdits};
use holm_site_file::{Record, Site, local_edits, read};

use super::{Cluster, site};

fn file(sections: &str) -> Site {
    read(&format!("version: 1\nname: shop\n{sections}"), &BTreeMap::new(), &BTreeMap::new()).unwrap()
}

fn group(ports: &[u16]) -> Site {
    let rules = Vec::from_iter(
        ports.iter().map(|port| format!("{{direction: ingress, protocol: tcp, ports: {port}}}")),
    );
    file(&format!("security_groups: [{{name: web, rules: [{}]}}]", rules.join(", ")))
}

fn as_stored_by_0_4(cluster: &Cluster) -> Cluster {
    let mut cluster = cluster.clone();
    cluster.owned.values_mut().for_each(|it| it.settings.retain(|key, _| !key.starts_with('#')));
    cluster
}

#[test]
fn local_rule_does_not_keep_a_closed_port_open() {
    let mut edited = Cluster::with(&group(&[22, 80, 443]));
    assert!(local_edits(&edited.live, &edited.owned).is_empty());
    edited.edit(group(&[9100, 22, 443]));
    for mut cluster in [as_stored_by_0_4(&edited), edited] {
        let wanted = group(&[80, 443, 8443]);
        cluster.apply(&wanted, 0);
        cluster.apply(&wanted, usize::MAX);
        assert_eq!(cluster.records(), Cluster::with(&group(&[443, 8443, 9100])).records());
        assert_eq!(local_edits(&cluster.live, &cluster.owned), ["security group web: rules"]);
        assert!(cluster.plan(&wanted, LocalEdits::Refuse).changes[0].is_local_edit);
    }
}

#[test]
fn rules_of_unknown_origin_are_refused() {
    let mut cluster = as_stored_by_0_4(&Cluster::with(&group(&[22, 80])));
    cluster.edit(group(&[22]));
    assert_eq!(cluster.plan(&group(&[443]), LocalEdits::Keep).changes[0].effect, Effect::Refused);
    cluster.apply(&group(&[22, 80]), usize::MAX);
    cluster.apply(&group(&[443]), usize::MAX);
    assert_eq!(cluster.records(), Cluster::with(&group(&[443])).records());
}

#[test]
fn local_items_of_a_vm_stay_while_those_of_the_file_change() {
    let vm = |lists: &str| site(&format!("{{name: db, image: v1, {lists}}}"));
    let mut cluster = Cluster::with(&vm("tags: [x], volumes: [a], publish: ['22:22']"));
    cluster.edit(vm("tags: [x, local], volumes: [a, b], publish: ['22:22', '81:81']"));
    cluster.apply(&vm("tags: [y]"), usize::MAX);
    assert_eq!(
        cluster.records(),
        Cluster::with(&vm("tags: [y, local], volumes: [b], publish: ['81:81']")).records()
    );
}

#[test]
fn removed_link_returns_to_its_defaults() {
    let mut cluster = Cluster::with(&file("link: {bandwidth: 1M}"));
    cluster.apply(&file(""), usize::MAX);
    assert_eq!((cluster.records(), cluster.owned.len()), (vec![Record::Link(Link::default())], 0));
}

#[test]
fn empty_list_of_ssh_keys_differs_from_an_omitted_one() {
    let cluster = Cluster::with(&site("{name: db, image: v1, ssh_keys: [key]}"));
    assert!(cluster.plan(&site("{name: db, image: v1}"), LocalEdits::Refuse).changes.is_empty());
    let changes = cluster.plan(&site("{name: db, image: v1, ssh_keys: []}"), LocalEdits::Refuse).changes;
    assert_eq!((changes[0].action, changes[0].effect), (Action::Replace, Effect::DestroysData));
}
