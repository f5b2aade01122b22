//! Recognises the attributes in which SATA SSDs count their rated life down from 100. Pure.
//!
//! Many have the threshold 0, and stop at 1, so they never fail. Vendors reuse ids, and smartctl gives a disk that it does not know
//! the usual names. An attribute therefore counts only if its id, its name and its raw value agree.

use serde_json::Value;

/// A row of smartctl's table.
struct Attribute {
    id: u64,
    /// In lower case.
    name: String,
    value: u64,
    raw: u64,
    predicts_failure: bool,
}

impl Attribute {
    fn parse(row: &Value) -> Option<Self> {
        Some(Self {
            id: row["id"].as_u64()?,
            name: row["name"].as_str()?.to_ascii_lowercase(),
            value: row["value"].as_u64()?,
            raw: row["raw"]["value"].as_u64().unwrap_or_default(),
            predicts_failure: row["flags"]["prefailure"] == true,
        })
    }
}

/// Whether smartctl's output shows that the rated life is over.
pub fn is_used_up(output: &Value) -> bool {
    let rows = output["ata_smart_attributes"]["table"].as_array();
    let table: Vec<_> = rows.into_iter().flatten().filter_map(Attribute::parse).collect();
    let find = |id: u64, word: &str| table.iter().find(|it| it.id == id && it.name.contains(word));
    // Silicon Motion's controllers, as in Transcend's disks, also report the erases and their rated number.
    let has_erases_left = find(167, "erase")
        .zip(find(168, "spec").filter(|rated| rated.raw > 0))
        .map(|(erases, rated)| erases.raw < rated.raw);
    let has_wear_left = find(177, "wear_leveling").is_some_and(|it| it.value > 1);
    let is_uv400 = output["model_family"].as_str().is_some_and(|family| family.contains("UV400"));
    table.iter().any(|Attribute { id, name, value, raw, predicts_failure }| {
        // Plain counters, such as SandForce's 177 and 233, have the constant value 0 and do not predict failures.
        let has_ended = *value == 1 || *value == 0 && *predicts_failure;
        let is_remaining = name.contains("life") && (name.contains("left") || name.contains("remain"));
        match (id, name.as_str(), has_erases_left) {
            (173 | 177, "wear_leveling_count", _) => has_ended,
            // Some disks of Samsung and SK hynix keep this one at 1, and count in 177.
            (233, "media_wearout_indicator", _) => has_ended && !has_wear_left,
            // Western Digital counts up from 0, or keeps the value at 100.
            (230, "media_wearout_indicator", _) => (101..200).contains(value),
            // The raw value of Crucial and Micron is the used percentage, whatever the name.
            (202, name, _) if name.contains("life") => *value <= 1 && *raw >= 99,
            // The normalised value of these controllers is often constant.
            (169, _, Some(has_erases_left)) if is_remaining => !has_erases_left && *raw <= 1,
            // Some firmware counts up here, and has the remaining percentage in the raw value. The UV400 does the reverse.
            _ => is_remaining && *value <= 1 && (is_uv400 || !(2..=100).contains(raw)),
        }
    })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn is_worn(family: &str, rows: &[(u8, &str, u8, u64)]) -> bool {
        let row = |(id, name, value, raw): &(u8, &str, u8, u64)| json!({"id": id, "name": name, "value": value, "raw": {"value": raw}});
        let table: Vec<_> = rows.iter().map(row).collect();
        is_used_up(&json!({"model_family": family, "ata_smart_attributes": {"table": table}}))
    }

    #[test]
    fn silicon_motion_is_worn_when_its_erases_agree() {
        for (erases, value, raw, expected) in
            [(6865, 100, 0, true), (92, 0, 0, false), (3100, 100, 40, false)]
        {
            let rows = [
                (167, "Average_Erase_Count", 100, erases),
                (168, "Max_Erase_Count_of_Spec", 100, 3000),
                (169, "Remaining_Lifetime_Perc", value, raw),
            ];
            assert_eq!(is_worn("", &rows), expected, "{rows:?}");
        }
    }

    #[test]
    fn wear_leveling_overrules_a_constant_wearout_indicator() {
        let wearout = (233, "Media_Wearout_Indicator", 1, 100);
        assert!(is_worn("", &[wearout]));
        assert!(!is_worn("", &[(177, "Wear_Leveling_Count", 100, 4), wearout]));
    }

    #[test]
    fn western_digital_is_worn_above_100() {
        for (value, expected) in [(1, false), (100, false), (180, true), (253, false)] {
            assert_eq!(is_worn("", &[(230, "Media_Wearout_Indicator", value, 0)]), expected, "{value}");
        }
    }

    #[test]
    fn family_tells_a_worn_kingston_from_a_new_one() {
        let rows = [(231, "SSD_Life_Left", 0, 100)];
        assert!(is_worn("Kingston SSDNow UV400/500", &rows));
        assert!(!is_worn("Phison Driven SSDs", &rows));
    }
}
