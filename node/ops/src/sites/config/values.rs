//! Reads the values and secrets of a record.

use holm_api::Code;
use holm_site_file::Config;
use serde::de::DeserializeOwned;
use serde_json::Value;

use crate::{Failure, Result};

/// The reader has checked the types, so an error is about the range of a number and quotes no secret.
pub(super) fn typed<T: DeserializeOwned>(it: &Config) -> Result<T> {
    serde_json::from_value(Value::Object(it.values.clone()))
        .map_err(|error| Failure::new(Code::InvalidField, error.to_string()))
}

/// Gives `it` those `secrets` of the existing record that it omits.
pub(super) fn inherit(it: &mut Config, present: &Config, secrets: &[&str]) {
    for (name, value) in present.values.iter().filter(|(name, _)| secrets.contains(&name.as_str())) {
        it.values.entry(name.as_str()).or_insert_with(|| value.clone());
    }
}

pub(super) fn revealed(secret: &holm_model::secret::Secret) -> String {
    String::from_utf8_lossy(secret.reveal()).into_owned()
}
