//! Turns the checked values of a section into the request types of the API.

use serde::de::DeserializeOwned;
use serde_json::{Map, Value as Json};

use crate::{Config, ConfigKind, FileError, Record, SiteVm};

pub fn typed_record(section: &str, mut json: Map<String, Json>, line: usize) -> Result<Record, FileError> {
    fn typed<T: DeserializeOwned>(json: Json, line: usize) -> Result<T, FileError> {
        serde_json::from_value(json).map_err(|error| FileError::new(line, error.to_string()))
    }
    if let Some(kind) = ConfigKind::of_section(section) {
        return Ok(Record::Config(Config { kind, values: json }));
    }
    Ok(match section {
        "link" => Record::Link(typed(json.into(), line)?),
        "images" => Record::Image(typed(json.into(), line)?),
        "networks" => Record::Network(typed(json.into(), line)?),
        "security_groups" => Record::SecurityGroup(typed(json.into(), line)?),
        "volumes" => Record::Volume(typed(json.into(), line)?),
        "backup_schedules" => Record::BackupSchedule(typed(json.into(), line)?),
        _ => Record::Vm(Box::new(SiteVm {
            has_no_keys: json.get("ssh_keys").and_then(Json::as_array).is_some_and(Vec::is_empty),
            snapshot_schedule: typed(json.remove("snapshot_schedule").into(), line)?,
            readiness: typed(json.remove("readiness").into(), line)?,
            request: typed(json.into(), line)?,
        })),
    })
}
