//! The simulated site file. A VM has one setting for each kind of change.

use std::collections::BTreeMap;

use crate::rng::Rng;

pub const SITE: &str = "shop";
pub const NAMES: [Name; 3] = ["a", "b", "c"];
/// A value that only local edits use. Files have the lower ones.
pub const LOCAL: u64 = 3;

pub type Name = &'static str;
pub type File = BTreeMap<Name, Spec>;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Spec {
    /// A change rebuilds the VM.
    pub image: u64,
    /// A change replaces the VM.
    pub cmdline: u64,
    pub description: u64,
    pub is_protected: bool,
}

pub fn any_name(rng: &mut Rng) -> Name {
    NAMES[rng.below(NAMES.len() as u64) as usize]
}

/// Makes one random change.
pub fn edit(file: &mut File, rng: &mut Rng) {
    let (name, step) = (any_name(rng), 1 + rng.below(LOCAL - 1));
    let Some(spec) = file.get_mut(name) else {
        file.insert(name, Spec { image: rng.below(2), is_protected: rng.percent(10), ..Spec::default() });
        return;
    };
    match rng.below(10) {
        0..3 => spec.image = (spec.image + step) % LOCAL,
        3 => spec.cmdline = (spec.cmdline + step) % LOCAL,
        4..7 => spec.description = (spec.description + step) % LOCAL,
        7 => spec.is_protected = !spec.is_protected,
        _ => _ = file.remove(name),
    }
}

pub fn text(file: &File) -> String {
    let vms = file.iter().map(|(name, Spec { image, cmdline, description, is_protected })| {
        let protected = if *is_protected { ", protected: true" } else { "" };
        format!(
            "{{name: {name}, image: v{image}, cmdline: v{cmdline}, description: v{description}, memory: 64M, disk: 1G, \
             networks: []{protected}}}"
        )
    });
    format!("version: 1\nname: {SITE}\nvms: [{}]\n", Vec::from_iter(vms).join(", "))
}

/// The number in a value such as `v2`.
pub fn number(value: &str) -> u64 {
    value.trim_start_matches('v').parse().expect("the simulation writes only such values")
}
