//! Texts about the settings that a new VM takes from the description of another.

pub const TEXTS: &[(&str, &str)] = &[("setting_left_out", "the VM did not get {setting}: {cause}")];
