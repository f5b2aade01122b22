//! The sentences that entries before rules 7 store in place of codes.
//!
//! **Never change or remove one.** They are part of the replicated state, and earlier releases produce the same bytes. A
//! code that only later rules use needs no sentence here.

mod access;
mod cells;
mod cluster;
mod fields;
mod filters;
mod networks;
mod nodes;
mod resources;
mod scheduling;
mod vms;

use crate::message::{Message, Templates};
use crate::version::Feature;

pub const TEMPLATES: Templates = Templates {
    tables: &[
        access::TEXTS,
        cells::TEXTS,
        cluster::TEXTS,
        fields::TEXTS,
        filters::TEXTS,
        networks::TEXTS,
        nodes::TEXTS,
        resources::TEXTS,
        scheduling::TEXTS,
        vms::TEXTS,
    ],
    style: |_, _| None,
};

/// `message` as an entry of these `rules` stores it.
pub fn stored(message: Message, rules: u32) -> Message {
    if !Feature::CodedMessages.is_in_rules(rules) && message.is_coded() {
        TEMPLATES.render(&message).into()
    } else {
        message
    }
}

/// Before cluster version 6, a node reports that an orphan runs only by this frozen suffix of its description.
pub fn has_running_orphan_mark(description: &str) -> bool {
    description.ends_with("it runs")
}
