//! Recognises the attributes in which SATA SSDs count their rated life down from 100. Pure.
//!
//! Many have the threshold 0, and stop at 1, so they never fail. Vendors reuse ids, and smartctl gives a disk that it does not know
//! the usual names. An attribute therefore counts only if its id, its name and its raw value agree.

use serde_json::Value;

/// Whether this row of smartctl's table shows that the rated life is over.
pub fn is_used_up(attribute: &Value) -> bool {
    let (Some(id), Some(name), Some(value @ 0..=1)) =
        (attribute["id"].as_u64(), attribute["name"].as_str(), attribute["value"].as_u64())
    else {
        return false;
    };
    let raw = attribute["raw"]["value"].as_u64().unwrap_or_default();
    // Plain counters, such as SandForce's 177 and 233, have the constant value 0 and do not predict failures.
    let is_normalised = value == 1 || attribute["flags"]["prefailure"] == true;
    let name = name.to_ascii_lowercase();
    match (id, name.as_str()) {
        // Western Digital's 230 has the second name too, but counts up from 0.
        (173 | 177, "wear_leveling_count") | (233, "media_wearout_indicator") => is_normalised,
        // The raw value of Crucial and Micron is the used percentage, whatever the name.
        (202, name) if name.contains("life") => raw >= 99,
        // Some firmware counts up here, and has the remaining percentage in the raw value.
        (_, name) if name.contains("life") && (name.contains("left") || name.contains("remain")) => {
            !(2..=100).contains(&raw)
        }
        _ => false,
    }
}
