//! The project that owns one of Neutron's records.

use holm_model::{State, Timestamp};
use serde_json::{Value, json};

use crate::http::openstack::call::Call;
use crate::http::openstack::fields::Fields;
use crate::http::openstack::formats::{project_id, seconds};
use crate::ops::{Intent, Result};

/// Adds the fields that all of Neutron's records have.
pub fn owned(mut record: Value, state: &State, project: &str, created_at: Timestamp) -> Value {
    let id = json!(project_id(state, project));
    (record["project_id"], record["tenant_id"], record["tags"]) = (id.clone(), id, json!([]));
    record["created_at"] = seconds(created_at).into();
    record
}

/// The intent for a new record, in the project that the request names or in that of the session.
pub async fn intent_for_owner(call: &Call, fields: &mut Fields) -> Result<Intent> {
    match fields.text("project_id")?.or(fields.text("tenant_id")?) {
        Some(id) => call.intent_in(&call.find_project(&call.read().await?.state, &id)?.name),
        None => Ok(call.intent()),
    }
}
