//! The output for all records in every format, kept as golden files: a change shows in review.

mod cluster;
mod migration;
mod node;
mod placement;
mod planning;
mod replication;
mod resources;
mod vm;

use super::fixtures::*;
use super::*;
use crate::args::Format;
use crate::output::Output;

/// A list and its first item, in all four formats, as one text.
pub fn all_formats<R: Record>(records: &[R]) -> String {
    let mut text = String::new();
    for format in [Format::Table, Format::Name, Format::Yaml, Format::Json] {
        let output = Output { format, now: NOW, width: None };
        text += &format!("--- list, {format:?}\n{}", output.render_list(records));
        text += &format!("--- one, {format:?}\n{}", output.render_one(&records[0]));
    }
    text
}
