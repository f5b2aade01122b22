//! Large files, the names of variables, and rates.

use holm_api::quantity::{ambiguous_rate, bytes_per_s};
use holm_site_file::Parsed;

use super::{FILE, read_with};

#[test]
fn large_lists_are_refused_early() {
    for (start, item, expected) in [
        ("[[", "a,", "65500 values and punctuation marks"),
        ("\n- [", "a: ,", "65500 values and punctuation marks"),
        ("\n  [[", "a,", "65500 values and punctuation marks"),
        ("[{", "[],", "65500 values and punctuation marks"),
        ("[[", "*a ", "65500 values and punctuation marks"),
        ("", "[", "recursion limit"),
        ("\n", "- ", "16 levels"),
        ("\n", "- &a b\n", "50000 anchors"),
        ("\n", "- - - a\n", "200000 values"),
    ] {
        let text = format!("version: 1\nvms: {start}{}", item.repeat(2_000_000 / item.len()));
        let error = Parsed::new(&text).err().unwrap();
        assert!(error.message.contains(expected), "{start}{item}: {error}");
    }
}

/// These are not valid YAML, but earlier releases have stored them, and a rollout parses its file again.
#[test]
fn mistakes_that_earlier_releases_accepted_stay_accepted() {
    for value in ["\n  - \"a\n  b\"", "{size: >5}", "\"K\u{c3}\u{9f}\""] {
        let parsed = Parsed::new(&format!("version: 1\nname: shop\nx-note: {value}\n"));
        assert!(parsed.is_ok(), "{value}: {}", parsed.err().unwrap());
    }
}

#[test]
fn json_and_long_comments_do_not_count_as_nested_lists() {
    let items = "\"a\",".repeat(33_000);
    let json = format!("{{\n\"version\": 1, \"name\": \"shop\", \"x-list\": [{items} 1]\n}}");
    let below_keys =
        format!("{FILE}x-a:\n  [{items} 1]\nx-b: &b # note\r\n\n  # note\n  [\n    {items}\n  ]\n");
    for text in [
        below_keys,
        format!("%YAML 1.2\n---\n{json}"),
        format!("# Shop\n---\n{json}"),
        json,
        format!("{FILE}# [[{items}\nx-text: |\n  [[{items}\n"),
    ] {
        assert_eq!(read_with(&text, "7").unwrap().name, "shop");
    }
}

#[test]
fn variables_are_known_without_values() {
    let parsed = Parsed::new(&format!("{FILE}    node: ${{HOST}} # ${{old}}\n")).unwrap();
    assert_eq!(Vec::from_iter(parsed.variable_names().unwrap()), ["HOST", "memory", "store"]);
}

#[test]
fn rate_counts_bytes_unless_it_names_bits() {
    for (text, rate, is_ambiguous) in [
        ("10Mbit", 1_250_000, false),
        ("10 Mbit/s", 1_250_000, false),
        ("64kbps", 8_000, false),
        ("10MB/s", 10_485_760, false),
        ("10M", 10_485_760, false),
        ("10Mb/s", 10_485_760, true),
        ("500 kb", 512_000, true),
        ("0", 0, false),
    ] {
        assert_eq!((bytes_per_s(text), ambiguous_rate(text).is_some()), (Ok(rate), is_ambiguous), "{text}");
    }
    assert!(["none", "fast", "1,5Mbit", "-1Mbit"].iter().all(|text| bytes_per_s(text).is_err()));
}

#[test]
fn full_security_group_fits_in_brackets() {
    let rule =
        "{direction: ingress, family: ipv4, protocol: tcp, ports: 1, remote_group: a, description: b},";
    let rules = rule.repeat(holm_model::limits::RULES_OF_GROUP_MAX);
    let text = format!("{{version: 1, name: shop, security_groups: [{{name: a, rules: [{rules}]}}]}}");
    assert_eq!(read_with(&text, "7").unwrap().records.len(), 1);
}
