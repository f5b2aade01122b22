//! The resource use of VMs and nodes.

use holm_api::usage::*;

#[test]
fn state_of_a_later_release_is_read_as_unavailable() {
    let usage: Usage = serde_json::from_str(r#"{"state": "moving"}"#).unwrap();
    assert_eq!(usage, Usage::default());
}
