//! The encoding of messages, and the cluster version that a code in a command needs.

use holm_model::command::VacateVms;
use holm_model::vm::StopMode;
use holm_model::*;

use super::committed;

#[test]
fn a_text_is_encoded_as_a_plain_string() {
    let bytes = rmp_serde::to_vec_named(&"no disk").unwrap();
    assert_eq!(rmp_serde::to_vec_named(&Message::from("no disk")).unwrap(), bytes);
    assert_eq!(holm_model::message_pack::decode::<Message>(&bytes).unwrap(), Message::from("no disk"));
}

#[test]
fn codes_are_read_and_written_unchanged() {
    let messages = vec![
        codes::last_node(),
        codes::preempted(&"big", &-5, &u64::MAX),
        codes::no_node_fits(&vec![codes::refused_by(&2, &"Capacity")]),
    ];
    let bytes = rmp_serde::to_vec_named(&messages).unwrap();
    assert_eq!(bytes, committed("messages.bin", &bytes));
    assert_eq!(holm_model::message_pack::decode::<Vec<Message>>(&bytes).unwrap(), messages);
}

#[test]
fn an_unknown_code_survives_decoding() {
    let json = r#"{"from_later_release":{"b":1,"a":["x"]}}"#;
    let message: Message = serde_json::from_str(json).unwrap();
    assert_eq!(serde_json::to_string(&message).unwrap(), json);
}

#[test]
fn a_code_in_a_command_needs_version_6() {
    let vacate = |reason| {
        Command::VacateVms(VacateVms {
            to: None,
            leadership: Revision(1),
            vms: Vec::new(),
            reason,
            stop: StopMode::Force,
        })
    };
    assert_eq!(vacate("drain of n1".into()).needs_version(), 1);
    assert_eq!(vacate(codes::drain_of(&"n1")).needs_version(), 6);
}

#[test]
fn clipping_reaches_nested_texts() {
    let nested = |length| codes::node_cordoned_for(&codes::maintenance_for(&"x".repeat(length)));
    assert_eq!(nested(5_000).clip(), nested(1_024));
}

#[test]
fn only_numbers_are_ignored_in_a_comparison() {
    let full = |class: &str, free: u32| codes::class_full(&class, &4, &free, &8);
    assert!(full("VCPU", 1).equals_except_numbers(&full("VCPU", 2)));
    assert!(!full("CUSTOM_1", 1).equals_except_numbers(&full("CUSTOM_2", 1)));
    assert!(Message::from("9 free").equals_except_numbers(&"10 free".into()));
    assert!(!Message::from("down").equals_except_numbers(&"cordoned".into()));
}
