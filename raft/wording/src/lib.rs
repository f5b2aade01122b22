//! The English texts of the refusals, events and faults that the cluster state holds as codes.
//!
//! The model cannot depend on this crate, so a change of wording never changes the result of apply.

mod access;
mod actions;
mod alerts;
mod backups;
mod cells;
mod cluster;
mod copies;
mod copy_placement;
mod descriptions;
mod destinations;
mod disks;
mod events;
mod field_text;
mod fields;
mod filters;
mod fleet;
mod host_update;
mod lines;
mod migrations;
mod mirrors;
mod networks;
mod nodes;
mod openstack;
mod operations;
mod people;
mod problems;
mod reachability;
mod reason;
mod resize;
mod resources;
mod rolling_reboot;
mod scheduling;
mod screens;
mod security;
mod shutdown;
mod snapshots;
mod styles;
mod switch_off;
#[cfg(test)]
mod tests;
mod transfers;
mod trash;
mod upgrade;
mod usb;
mod vms;
mod volumes;

use holm_model::message::Templates;
use holm_model::version::Feature;
use holm_model::{Message, State};

pub use self::events::{event_summary, operation_summary};
pub use self::field_text::{amount, continues_name, with_units};
pub use self::problems::Topic;
pub use self::styles::shell_word;

const TEMPLATES: Templates = Templates {
    tables: &[
        access::TEXTS,
        actions::TEXTS,
        alerts::TEXTS,
        backups::TEXTS,
        fleet::TEXTS,
        shutdown::TEXTS,
        cells::TEXTS,
        cluster::TEXTS,
        copies::TEXTS,
        copy_placement::TEXTS,
        descriptions::TEXTS,
        destinations::TEXTS,
        disks::TEXTS,
        fields::TEXTS,
        filters::TEXTS,
        lines::TEXTS,
        migrations::TEXTS,
        mirrors::TEXTS,
        networks::TEXTS,
        nodes::TEXTS,
        operations::TEXTS,
        resize::TEXTS,
        resources::TEXTS,
        rolling_reboot::TEXTS,
        host_update::TEXTS,
        scheduling::TEXTS,
        people::TEXTS,
        screens::TEXTS,
        security::TEXTS,
        openstack::TEXTS,
        reachability::TEXTS,
        snapshots::TEXTS,
        switch_off::TEXTS,
        transfers::TEXTS,
        trash::TEXTS,
        upgrade::TEXTS,
        usb::TEXTS,
        vms::TEXTS,
        volumes::TEXTS,
    ],
    style: styles::apply,
};

/// A value of the model that has a text for people.
pub trait Worded {
    fn worded(&self) -> String;
}

impl Worded for Message {
    fn worded(&self) -> String {
        let text = TEMPLATES.render(self);
        let is_problem = self
            .as_coded()
            .is_some_and(|it| it.code().starts_with("alert_") || it.code().starts_with("problem_"));
        if is_problem { problems::with_subject_once(text) } else { text }
    }
}

/// `message` as a controller may put it into a command. A cluster before version 6 gets the text, because its members may
/// be unable to decode a code.
pub fn for_cluster(state: &State, message: Message) -> Message {
    if state.supports(Feature::CodedMessages) { message } else { message.worded().into() }
}
