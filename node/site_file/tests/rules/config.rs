//! The sections with the settings of a cluster.

use std::collections::{BTreeMap, BTreeSet};

use holm_site_file::{Config, FileError, Live, Record, Site, plan, read, to_yaml};

const HOOK: &str = "alert_targets: [{name: chat, url_file: secret}]";

fn file(text: &str, secret: &str) -> Result<Site, FileError> {
    let files = BTreeMap::from([("secret".to_owned(), secret.to_owned())]);
    read(&format!("version: 1\nname: shop\n{text}"), &BTreeMap::new(), &files)
}

fn config(text: &str, secret: &str) -> Config {
    let Record::Config(config) = file(text, secret).unwrap().records.remove(0).record else { panic!() };
    config
}

#[test]
fn secret_is_the_only_line_of_its_file() {
    for saved in ["swordfish", "swordfish\n", "\u{feff}swordfish\r\n\r\n"] {
        assert_eq!(config(HOOK, saved).text("url"), Some("swordfish"));
    }
    for (saved, cause) in [("\n", "the file is empty"), ("a\nb", "the secret must be its only line")] {
        assert_eq!(file(HOOK, saved).unwrap_err().message, format!("cannot read secret: {cause}"));
    }
}

#[test]
fn changed_secret_is_a_difference_without_values() {
    let record = Record::Config(config(HOOK, "swordfish-1"));
    let live =
        BTreeMap::from([(record.key(), Live { id: "1".to_owned(), record, is_on: false, foreign: None })]);
    let planned =
        plan(&file(HOOK, "swordfish-2").unwrap(), &live, &BTreeMap::new(), Default::default(), false);
    assert_eq!(planned.changes[0].setting.as_deref(), Some("url"));
    assert!(!format!("{planned:?}").contains("swordfish"));
}

#[test]
fn only_the_named_settings_are_taken() {
    let old = config("scheduler: {preemption: true, build_timeout: 1h, weighers: {Ram: 2, Cpu: 2}}", "");
    let new = config("scheduler: {weighers: {Ram: 3}}", "");
    let named = BTreeSet::from(["build_timeout", "weighers.Ram"].map(str::to_owned));
    let expected = config("scheduler: {preemption: true, weighers: {Ram: 3, Cpu: 2}}", "");
    assert_eq!(old.with_settings_of(&new, &named).values, expected.values);
}

#[test]
fn zero_and_milliseconds_are_written() {
    let text = to_yaml(&file("policy: {margin: 2.5s, trash: 0}", "").unwrap());
    assert_eq!(text, "version: 1\nname: shop\npolicy:\n  margin: 2500ms\n  trash: 0\n");
}

#[test]
fn ambiguous_rate_is_marked() {
    let is_marked =
        |rate: &str| file(&format!("link: {{bandwidth: {rate}}}"), "").unwrap().ambiguity.is_some();
    assert_eq!(["10Mb/s", "10Mbit", "10M"].map(is_marked), [true, false, false]);
}
