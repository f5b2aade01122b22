//! The wait without `Holm-Wait`: it reads a record until that is no longer busy, and then compares fields of it.

use holm_api::operation::WaitStatus;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

const FAILURES: [(&str, &str); 3] = [("/state", "failed"), ("/state", "cancelled"), ("/status", "ERROR")];
const MESSAGES: [&str; 6] =
    ["/cell_move/message", "/fault/message", "/pending/reason", "/problem", "/message", "/status"];

type Describe<'a> = Box<dyn Fn(&Value) -> Option<WaitStatus> + 'a>;

/// A record, and its fields as JSON pointers. A missing field or record counts as null.
pub struct Fallback<'a> {
    pub(super) path: String,
    pub(super) first: Option<Value>,
    pub(super) delays_success: bool,
    busy: Vec<(&'static str, Value)>,
    describe: Option<Describe<'a>>,
    expected: Vec<(&'static str, Value)>,
    is_deletion: bool,
}

impl<'a> Fallback<'a> {
    pub fn new(path: impl Into<String>) -> Self {
        let busy = vec![("/state", json!("running"))];
        Self {
            path: path.into(),
            first: None,
            delays_success: false,
            busy,
            describe: None,
            expected: Vec::new(),
            is_deletion: false,
        }
    }

    pub fn deletion(path: impl Into<String>) -> Self {
        Self { is_deletion: true, ..Self::new(path) }
    }

    /// The record as the request returned it.
    pub fn beginning_with(self, record: &impl Serialize) -> Self {
        Self { first: Some(json!(record)), ..self }
    }

    pub fn busy_while(mut self, field: &'static str, value: impl Serialize) -> Self {
        self.busy.push((field, json!(value)));
        self
    }

    /// The record is busy exactly while `describe` returns its progress.
    pub fn described_by<T: DeserializeOwned + 'a>(
        self,
        describe: impl Fn(&T) -> Option<WaitStatus> + 'a,
    ) -> Self {
        let describe: Describe<'a> = Box::new(move |record| match T::deserialize(record) {
            Ok(typed) => describe(&typed),
            Err(_) if record.is_null() => None,
            Err(error) => Some(WaitStatus::failed("unknown", format!("The record cannot be read: {error}"))),
        });
        Self { describe: Some(describe), ..self }
    }

    /// The daemon's success counts only when the record describes no progress either.
    pub fn delaying_success(self) -> Self {
        Self { delays_success: true, ..self }
    }

    pub fn expecting(mut self, field: &'static str, value: impl Serialize) -> Self {
        self.expected.push((field, json!(value)));
        self
    }

    pub(super) fn has_progress(&self) -> bool {
        self.describe.is_some()
    }

    pub(super) fn progress(&self, record: &Value) -> Option<WaitStatus> {
        self.describe.as_ref().and_then(|describe| describe(record))
    }

    pub(super) fn status(&self, record: &Value) -> WaitStatus {
        match (record.is_null(), self.is_deletion) {
            (true, true) => return WaitStatus::succeeded("The record is deleted"),
            (true, false) => return WaitStatus::failed("target_deleted", "The record was deleted"),
            (false, _) => {}
        }
        let has = |(field, value): &(&str, Value)| record.pointer(field).unwrap_or(&Value::Null) == value;
        let message =
            MESSAGES.iter().find_map(|field| record.pointer(field)?.as_str()).unwrap_or("not finished");
        let has_failed = FAILURES.iter().any(|&(field, value)| has(&(field, json!(value))));
        if let Some(progress) = self.progress(record) {
            progress
        } else if !self.has_progress() && (self.is_deletion || self.busy.iter().any(has)) {
            WaitStatus::running("unknown", message)
        } else if self.is_deletion || has_failed || !self.expected.iter().all(has) {
            WaitStatus::failed("failed", message)
        } else {
            WaitStatus::succeeded(message)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unreadable_record_is_no_success() {
        let fallback = Fallback::new("/v1/x").described_by(|_: &holm_api::AccessStatus| None);
        assert_eq!(fallback.status(&json!("text")).state.as_str(), "failed");
    }

    #[test]
    fn only_an_idle_record_with_the_expected_fields_succeeds() {
        let fallback = Fallback::new("/v1/x").busy_while("/phase", "stopping").expecting("/phase", "off");
        for (record, expected) in [
            (json!({"phase": "stopping"}), "running"),
            (json!({"phase": "off"}), "succeeded"),
            (json!({"phase": "off", "state": "failed"}), "failed"),
            (json!({"phase": "starting"}), "failed"),
            (Value::Null, "failed"),
        ] {
            assert_eq!(fallback.status(&record).state.as_str(), expected, "{record}");
        }
    }
}
