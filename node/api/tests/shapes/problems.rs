//! JSON shapes of problems.

use std::collections::BTreeMap;

use holm_api::*;
use insta::assert_json_snapshot;

use crate::id;

#[test]
fn shape_of_a_problem_is_stable() {
    let code = Code::NameTaken;
    assert_json_snapshot!(Problem {
        kind: format!("urn:holm:problem:{code}"),
        title: code.title().to_owned(),
        status: code.status(),
        code,
        detail: "the VM name `web` is taken".to_owned(),
        field: Some("name".to_owned()),
        request_id: id(5).to_string(),
        message_code: None,
        message_args: None,
        hint: None,
        quota: None,
        field_error: None,
        next_actions: Vec::new()
    });
}

#[test]
fn a_problem_about_a_quota_has_the_numbers() {
    let code = Code::QuotaExceeded;
    assert_json_snapshot!(Problem {
        kind: format!("urn:holm:problem:{code}"),
        title: code.title().to_owned(),
        status: code.status(),
        code,
        detail: "the quota of project `default` would be exceeded".to_owned(),
        field: None,
        request_id: id(5).to_string(),
        message_code: None,
        message_args: None,
        hint: None,
        quota: Some(QuotaExceeded {
            project: "default".to_owned(),
            class: "VCPU".to_owned(),
            wanted: 2,
            used: 7,
            limit: 8,
        }),
        field_error: None,
        next_actions: Vec::new()
    });
}

#[test]
fn every_problem_code_keeps_its_status() {
    let codes: BTreeMap<&str, u16> = Code::ALL.iter().map(|code| (code.as_str(), code.status())).collect();
    assert_eq!(codes.len(), Code::ALL.len(), "codes are distinct");
    assert_json_snapshot!(codes);
}
