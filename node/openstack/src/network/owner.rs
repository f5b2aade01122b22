//! The project that owns one of Neutron's records.

use holm_model::{State, Timestamp};
use holm_node_ops::{Intent, Result};
use serde_json::{Value, json};

use crate::call::Call;
use crate::fields::Fields;
use crate::formats::{project_id, seconds};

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
