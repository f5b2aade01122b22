//! Interprets the JSON output of `smartctl` for one disk. Pure.

use std::collections::BTreeMap;

use serde_json::Value;

use super::life;

/// The bit of NVMe's critical warning that many disks also set when only their rated wear is used up.
const RELIABILITY: u64 = 0x04;
const TEMPERATURE: &str = "its temperature is out of range (check the cooling first)";
const NVME_WARNINGS: [(u64, &str); 6] = [
    (0x01, "few spare blocks are left"),
    (0x02, TEMPERATURE),
    (RELIABILITY, "its reliability is degraded"),
    (0x08, "it has become read-only"),
    (0x10, "its power loss protection has failed"),
    (!0x1f, "it has a critical warning"),
];
const PENDING: &str = "pending sectors";
const ATA_COUNTERS: [(u64, &str); 4] =
    [(5, "reallocated sectors"), (187, "uncorrectable errors"), (197, PENDING), (198, "unreadable sectors")];
/// Some SSDs use the same ids for harmless numbers, such as the amount read. smartctl then gives them names without these words.
const ATA_ERROR_WORDS: [&str; 8] =
    ["realloc", "retired", "retried", "bad", "unc", "_ue_", "failure", "pending_sector"];
/// Vendors give the wear of an SSD different ids. smartctl's names for them have one of these words.
const ATA_WEAR_WORDS: [&str; 4] = ["wear", "life", "endurance", "erase_count"];

/// The state of a disk at one moment.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Reading {
    pub model: Option<String>,
    pub serial: Option<String>,
    /// The faults that the disk itself reports.
    pub faults: Vec<&'static str>,
    /// Whether the rated wear is used up.
    pub is_worn: bool,
    /// Numbers of errors, which matter only when they rise.
    pub counters: BTreeMap<&'static str, u64>,
}

impl Reading {
    /// Returns the reading, or the reason why the output has none.
    pub fn parse(json: &[u8]) -> Result<Self, String> {
        let Ok(output) = serde_json::from_slice::<Value>(json) else {
            return Err("smartctl printed no valid JSON. Install smartmontools 7.0 or later".to_owned());
        };
        let nvme = &output["nvme_smart_health_information_log"];
        let used_percent = nvme["percentage_used"].as_u64();
        let mut reading = Self {
            model: text(&output["model_name"]).or_else(|| text(&output["scsi_model_name"])),
            serial: text(&output["serial_number"]),
            is_worn: used_percent.is_some_and(|percent| percent >= 100),
            ..Self::default()
        };
        if let Some(warning) = nvme["critical_warning"].as_u64() {
            let warning = if reading.is_worn { warning & !RELIABILITY } else { warning };
            let set = NVME_WARNINGS.into_iter().filter(|(bits, _)| (warning & *bits) != 0);
            reading.faults.extend(set.map(|(_, fault)| fault));
            reading.counters.extend(nvme["media_errors"].as_u64().map(|count| ("media errors", count)));
        } else if let Some(passed) = output["smart_status"]["passed"].as_bool() {
            reading.faults.extend((!passed).then_some("its SMART status is FAILED"));
            let attributes = output["ata_smart_attributes"]["table"].as_array();
            reading.counters.extend(attributes.into_iter().flatten().filter_map(ata_counter));
            // Unlike the other counters, this one describes the present: these sectors cannot be read now.
            if reading.counters.get(PENDING).is_some_and(|count| *count > 0) {
                reading.faults.push("it has pending sectors, which it cannot read");
            }
            for attribute in attributes.into_iter().flatten() {
                reading.add_threshold(attribute);
            }
            reading.is_worn |= life::is_used_up(&output);
        } else {
            return Err(match text(&output["smartctl"]["messages"][0]["string"]) {
                Some(message) => format!("smartctl reports \"{message}\""),
                None => "SMART is not supported, or is switched off".to_owned(),
            });
        }
        Ok(reading)
    }

    /// The overall status ignores the thresholds of attributes about age. A past failure is usually one hot day.
    fn add_threshold(&mut self, attribute: &Value) {
        if attribute["when_failed"] != "now" {
            return;
        }
        let name = attribute["name"].as_str().unwrap_or_default().to_ascii_lowercase();
        let fault = if name.contains("temp") {
            TEMPERATURE
        } else {
            "an attribute has reached its limit (see `smartctl -A`)"
        };
        if ATA_WEAR_WORDS.into_iter().any(|word| name.contains(word)) {
            self.is_worn = true;
        } else if !self.faults.contains(&fault) {
            self.faults.push(fault);
        }
    }
}

fn text(value: &Value) -> Option<String> {
    let printable: String = value.as_str()?.trim().chars().filter(|c| !c.is_control()).take(200).collect();
    (!printable.is_empty()).then_some(printable)
}

fn ata_counter(attribute: &Value) -> Option<(&'static str, u64)> {
    let (_, counter) = ATA_COUNTERS.into_iter().find(|(id, _)| attribute["id"].as_u64() == Some(*id))?;
    let name = attribute["name"].as_str()?.to_ascii_lowercase();
    // The raw value can pack several numbers. Its text begins with the count.
    let digits = attribute["raw"]["string"].as_str()?.split(|c: char| !c.is_ascii_digit()).next()?;
    let count = digits.parse::<u64>().ok()?;
    ATA_ERROR_WORDS.into_iter().any(|word| name.contains(word)).then_some((counter, count))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn parse(output: &Value) -> Result<Reading, String> {
        Reading::parse(output.to_string().as_bytes())
    }

    #[test]
    fn nvme_wear_alone_is_not_a_fault() {
        for (warning, used_percent, faults, is_worn) in [
            (0, 99, "", false),
            (0, 100, "", true),
            (4, 120, "", true),
            (4, 3, "its reliability is degraded", false),
            (5, 120, "few spare blocks are left", true),
            (8, 3, "it has become read-only", false),
            (64, 3, "it has a critical warning", false),
        ] {
            let log = json!({"critical_warning": warning, "percentage_used": used_percent, "available_spare": 0,
                "media_errors": 2, "num_err_log_entries": 900});
            let output =
                json!({"smart_status": {"passed": warning == 0}, "nvme_smart_health_information_log": log});
            let reading = parse(&output).unwrap();
            assert_eq!((reading.faults.concat().as_str(), reading.is_worn), (faults, is_worn), "{output}");
            assert_eq!(reading.counters, BTreeMap::from([("media errors", 2)]));
        }
    }

    #[test]
    fn sata_counts_only_attributes_that_are_errors() {
        let table = json!([
            {"id": 1, "name": "Raw_Read_Error_Rate", "raw": {"value": 7001, "string": "7001"}},
            {"id": 5, "name": "Reallocated_Sector_Ct", "raw": {"value": 131_080, "string": "8 (0 2)"}},
            {"id": 187, "name": "Reported_Uncorrect", "raw": {"value": 0, "string": "0"}},
            {"id": 197, "name": "Current_Pending_Sector", "raw": {"value": 3, "string": "3"}},
            {"id": 198, "name": "Host_Reads_GiB", "raw": {"value": 512, "string": "512"}},
        ]);
        let output = json!({"smart_status": {"passed": false}, "ata_smart_attributes": {"table": table}});
        let reading = parse(&output).unwrap();
        assert_eq!(
            reading.faults,
            ["its SMART status is FAILED", "it has pending sectors, which it cannot read"]
        );
        let counters = [("pending sectors", 3), ("reallocated sectors", 8), ("uncorrectable errors", 0)];
        assert_eq!(reading.counters, BTreeMap::from(counters));
    }

    #[test]
    fn sata_attributes_count_although_the_status_has_passed() {
        for (id, name, raw, when_failed, expected) in [
            (197, "Current_Pending_Sector", "200", "", (1, false)),
            (197, "Current_Pending_Sector", "0", "", (0, false)),
            (197, "Current_Pending_ECC_Cnt", "1", "", (0, false)),
            (202, "Percent_Lifetime_Remain", "100", "now", (0, true)),
            (177, "Wear_Leveling_Count", "3000", "now", (0, true)),
            (184, "End-to-End_Error", "4", "now", (1, false)),
            (190, "Airflow_Temperature_Cel", "35", "past", (0, false)),
        ] {
            let table = json!([{"id": id, "name": name, "when_failed": when_failed, "raw": {"string": raw}}]);
            let output = json!({"smart_status": {"passed": true}, "ata_smart_attributes": {"table": table}});
            let reading = parse(&output).unwrap();
            assert_eq!((reading.faults.len(), reading.is_worn), expected, "{table}");
        }
    }

    #[test]
    fn output_without_a_status_is_never_healthy() {
        let virtio =
            json!({"smartctl": {"messages": [{"string": "/dev/vda: Unable to detect device type"}]}});
        assert_eq!(
            parse(&virtio).unwrap_err(),
            "smartctl reports \"/dev/vda: Unable to detect device type\""
        );
        assert_eq!(
            parse(&json!({"model_name": "A"})).unwrap_err(),
            "SMART is not supported, or is switched off"
        );
        assert!(Reading::parse(b"").is_err());
    }
}
