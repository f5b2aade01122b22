//! Reading and writing site files.

mod config;
mod inputs;
mod planning;
mod reversing;

use std::collections::BTreeMap;

use holm_site_file::*;

const FILE: &str = "version: 1
name: shop
variables: {memory: 1G, store: }
x-small: &small {image: debian, vcpus: 2}
vms:
  - <<: *small
    name: till-${store}
    memory: ${memory}
    description: costs $${price}
    networks: [lan]
    user_data_file: secret.yaml
";

fn read_with(text: &str, store: &str) -> Result<Site, FileError> {
    let variables = BTreeMap::from([("store".to_owned(), store.to_owned())]);
    read(text, &variables, &BTreeMap::from([("secret.yaml".to_owned(), "#cloud-config".to_owned())]))
}

fn records(site: Site) -> Vec<Record> {
    site.records.into_iter().map(|it| it.record).collect()
}

#[test]
fn variables_aliases_and_files_are_filled_in_and_an_export_reads_the_same() {
    let site = read_with(FILE, "7\nprotected: true").unwrap();
    let Record::Vm(vm) = &site.records[0].record else { panic!() };
    let vm = &vm.request;
    assert_eq!((vm.name.as_str(), vm.protected), ("till-7\nprotected: true", false));
    assert_eq!((vm.vcpus, vm.memory_mib, vm.description.as_str()), (Some(2), Some(1024), "costs ${price}"));
    assert_eq!(vm.user_data.as_deref(), Some("#cloud-config"));
    assert_eq!(records(read_with(&to_yaml(&site), "").unwrap()), records(site));
}

#[test]
fn byte_order_mark_and_line_endings_change_nothing() {
    for saved in [format!("\u{feff}{FILE}"), FILE.replace('\n', "\r\n"), format!("{FILE}---\n")] {
        assert_eq!(read_with(&saved, "7"), read_with(FILE, "7"));
    }
}

#[test]
fn mistake_names_its_line() {
    let cases = [
        ("    memroy: 1G\n", "line 12: unknown key `memroy`. Did you mean `memory`?"),
        ("    memory: 2G\n", "line 12: the key `memory` is already on line 8"),
        ("    node: ${host}\n", "line 12: the variable `host` has no value"),
        ("    disk: big\n", "line 12: disk: "),
        ("    copies: [2]\n", "line 12: `copies` must be a single value"),
        ("    kernel: !secret x\n", "line 12: tags are not supported"),
        ("  - name: db\n", "line 12: the key `image` is missing"),
        ("  - {name: till-7, image: debian}\n", "line 12: VM `till-7` is already on line 6"),
        ("vm: []\n", "line 12: unknown key `vm`"),
        ("---\nversion: 1\n", "line 13: a second document"),
    ];
    for (addition, expected) in cases {
        let error = read_with(&format!("{FILE}{addition}"), "7").unwrap_err().to_string();
        assert!(error.starts_with(expected), "{error}");
    }
    assert!(read_with("version: 2\nfuture: 1", "").unwrap_err().message.contains("only `version: 1`"));
}

#[test]
fn size_nesting_aliases_and_variables_have_limits() {
    let aliases: String = (1..9)
        .map(|level| format!("x-{level}: &a{level} [{}]\n", format!("*a{}, ", level - 1).repeat(9)))
        .collect();
    let chain: String = (1..20).map(|level| format!("x-{level}: &a{level} [*a{}]\n", level - 1)).collect();
    let cases = [
        ("#".repeat(FILE_BYTES_MAX), "larger than 2 MiB"),
        (format!("x-deep: {}{}", "[".repeat(100), "]".repeat(100)), "16 levels"),
        (format!("x-0: &a0 text\n{aliases}"), "200000 values"),
        (format!("x-0: &a0 text\n{chain}"), "16 levels"),
        (format!("project: {}", "${store}".repeat(100)), "8 MiB"),
    ];
    for (addition, expected) in cases {
        let error = read_with(&format!("{FILE}{addition}"), &"7".repeat(100_000)).unwrap_err();
        assert!(error.message.contains(expected), "{error}");
    }
}
