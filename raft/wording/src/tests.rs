use std::collections::BTreeSet;

use holm_model::message::{Templates, Value};
use holm_model::{Message, Reason, codes, legacy};

use crate::{TEMPLATES, Worded};

/// The name and the style of each placeholder.
fn placeholders(template: &str) -> impl Iterator<Item = (&str, &str)> {
    let inner = template.split('{').skip(1).map(|part| part.split_once('}').expect("a closing brace").0);
    inner.map(|placeholder| placeholder.split_once('|').unwrap_or((placeholder, "")))
}

fn rows(templates: &Templates) -> impl Iterator<Item = (&'static str, &'static str)> {
    templates.tables.iter().copied().flatten().copied()
}

#[test]
fn every_code_has_exactly_one_text() {
    let mut worded: Vec<&str> = rows(&TEMPLATES).map(|(code, _)| code).collect();
    let mut all: Vec<&str> = codes::all().into_iter().map(|(code, _)| code).collect();
    worded.sort_unstable();
    all.sort_unstable();
    assert_eq!(worded, all);
}

#[test]
fn every_text_uses_exactly_the_arguments_of_its_code() {
    for (code, template) in rows(&TEMPLATES).chain(rows(&legacy::TEMPLATES)) {
        let (_, arguments) = codes::all().into_iter().find(|(known, _)| *known == code).expect(code);
        let used: BTreeSet<&str> = placeholders(template).map(|(name, _)| name).collect();
        assert_eq!(used, arguments.iter().copied().collect(), "{code}");
    }
}

#[test]
fn every_style_exists() {
    for (code, template) in rows(&TEMPLATES) {
        for (_, style) in placeholders(template) {
            let is_built_in = ["", "semicolons", "quoted", "char"].contains(&style);
            assert!(is_built_in || (TEMPLATES.style)(&Value::Number(1), style).is_some(), "{code}: {style}");
        }
    }
}

#[test]
fn styles_format_their_arguments() {
    let cases = [
        (codes::join_token_ttl(&2_592_000), "must be between 1 second and 30 days"),
        (codes::build_timeout(&0, &90), "must be between 1 second and 90 seconds, but is 0 seconds"),
        (codes::cell_removed(&1), "the cell keeps its 1 VM"),
        (codes::in_no_aggregate(&vec!["a", "b"]), "the node is in none of the aggregates `a`, `b`"),
        (codes::moved_with_changes(&"b", &vec!["one", "two"]), "to cell b. One. Two"),
        (codes::node_cordoned_for(&codes::draining()), "the node is cordoned: draining"),
    ];
    for (message, text) in cases {
        assert_eq!(message.worded(), text);
    }
}

#[test]
fn a_refusal_of_a_field_begins_with_its_name() {
    let reason = Reason::Invalid { field: "vcpus".into(), message: codes::out_of_range(&0, &1, &254) };
    assert_eq!(reason.worded(), "vcpus: must be between 1 and 254, but is 0");
}

#[test]
fn a_stored_sentence_is_shown_unchanged() {
    assert_eq!(Message::from("drain of {n1}").worded(), "drain of {n1}");
}

#[test]
fn an_unknown_code_is_shown_with_its_arguments() {
    let empty = Templates { tables: &[], style: |_, _| None };
    assert_eq!(empty.render(&codes::mac_in_use(&"52:54", &"web")), "mac in use (mac: 52:54; vm: web)");
    assert_eq!(empty.render(&codes::last_node()), "last node");
}

#[test]
fn every_own_sentence_is_a_code() {
    for code in crate::field_text::OWN_SENTENCES {
        assert!(TEMPLATES.get(code).is_some(), "{code}");
    }
}

#[test]
fn amounts_get_the_largest_unit() {
    for (field, value, shown) in [
        ("ttl_s", 315_360_000, "10 years"),
        ("lease_ttl_ms", 0, "0 seconds"),
        ("lease_ttl_ms", 1, "1 millisecond"),
        ("lease_ttl_ms", 8400, "8.4 seconds"),
        ("lease_ttl_ms", 600_000, "10 minutes"),
        ("bandwidth_bytes_per_s", 65_536, "64 KiB/s"),
        ("memory_mib", 16_777_216, "16 TiB"),
        ("disk_gib", 0, "0 GiB"),
        ("count", 60, "60"),
    ] {
        assert_eq!(crate::amount(field, value), shown);
    }
}

#[test]
fn cause_does_not_repeat_the_subject_of_its_alert() {
    let alert = codes::alert_vm_failed(
        &"shop/db",
        &"the disk of VM `shop/db` is missing. VM `db` waits for VM `db2`",
    );
    let expected = "VM shop/db has failed: the disk of the VM is missing. The VM waits for VM `db2`. Run `holm vm show shop/db`";
    assert_eq!(alert.worded(), expected);
}
