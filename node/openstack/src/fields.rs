//! Reads the fields of a JSON object. A handler takes each field that it maps, and [`Fields::finish`] refuses the rest, so no
//! part of a request is ignored.

use holm_api::Code;
use holm_node_ops::{Failure, Result};
use serde::de::DeserializeOwned;
use serde_json::{Map, Value};

#[derive(Clone, Default)]
pub struct Fields(Map<String, Value>);

/// The refusal of something that Holm cannot do.
pub fn unsupported(sentence: impl Into<String>) -> Failure {
    Failure::new(Code::InvalidField, sentence)
}

impl Fields {
    /// Null counts as an empty object.
    pub fn of(name: &str, value: Value) -> Result<Self> {
        match value {
            Value::Object(map) => Ok(Self(map)),
            Value::Null => Ok(Self::default()),
            _ => Err(Failure::invalid(name, "must be an object")),
        }
    }

    pub fn has(&self, key: &str) -> bool {
        self.0.contains_key(key)
    }

    /// Takes a field as it is. Null counts as absent.
    pub fn value(&mut self, key: &str) -> Option<Value> {
        self.0.remove(key).filter(|value| !value.is_null())
    }

    pub fn take<T: DeserializeOwned>(&mut self, key: &str) -> Result<Option<T>> {
        let read = self.value(key).map(serde_json::from_value).transpose();
        read.map_err(|error| Failure::invalid(key, error))
    }

    /// Takes a text. An empty one counts as absent, because some clients send that for a field that is not set.
    pub fn text(&mut self, key: &str) -> Result<Option<String>> {
        Ok(self.take::<String>(key)?.filter(|text| !text.is_empty()))
    }

    pub fn need_text(&mut self, key: &str) -> Result<String> {
        self.text(key)?.ok_or_else(|| missing(key))
    }

    /// Takes an id, which clients send as a text or as a number.
    pub fn id(&mut self, key: &str) -> Result<Option<String>> {
        match self.0.get(key) {
            Some(Value::Number(_)) => Ok(self.value(key).map(|number| number.to_string())),
            _ => self.text(key),
        }
    }

    /// Takes a whole number, which can also be written as a text.
    pub fn number<T: TryFrom<i64>>(&mut self, key: &str) -> Result<Option<T>> {
        let Some(text) = self.id(key)? else { return Ok(None) };
        let number = text.parse::<i64>().ok().and_then(|number| number.try_into().ok());
        number
            .map(Some)
            .ok_or_else(|| Failure::invalid(key, format!("{text} is not a valid number for this field")))
    }

    pub fn need_number<T: TryFrom<i64>>(&mut self, key: &str) -> Result<T> {
        self.number(key)?.ok_or_else(|| missing(key))
    }

    /// Takes a boolean, which can also be written as a text.
    pub fn flag(&mut self, key: &str) -> Result<Option<bool>> {
        let Some(value) = self.value(key) else { return Ok(None) };
        match &*value.as_str().map_or_else(|| value.to_string(), str::to_lowercase) {
            "" => Ok(None),
            "true" | "yes" | "on" | "1" => Ok(Some(true)),
            "false" | "no" | "off" | "0" => Ok(Some(false)),
            _ => Err(Failure::invalid(key, "must be true or false")),
        }
    }

    pub fn object(&mut self, key: &str) -> Result<Self> {
        Self::of(key, self.0.remove(key).ok_or_else(|| missing(key))?)
    }

    pub fn optional_object(&mut self, key: &str) -> Result<Self> {
        Self::of(key, self.0.remove(key).unwrap_or_default())
    }

    pub fn objects(&mut self, key: &str) -> Result<Option<Vec<Self>>> {
        let items = self.take::<Vec<Value>>(key)?;
        items.map(|items| items.into_iter().map(|item| Self::of(key, item)).collect()).transpose()
    }

    /// Accepts a boolean only with the value that describes Holm.
    pub fn fixed(&mut self, key: &str, value: bool, why: &str) -> Result<()> {
        match self.flag(key)? {
            Some(given) if given != value => {
                Err(Failure::invalid(key, format!("must be {value}, because {why}")))
            }
            _ => Ok(()),
        }
    }

    /// Accepts a text or a number only if it is one of those that describe Holm.
    pub fn one_of(&mut self, key: &str, values: &[&str], why: &str) -> Result<()> {
        match self.id(key)? {
            Some(given) if !values.contains(&&*given) => {
                Err(Failure::invalid(key, format!("cannot be {given}, because {why}")))
            }
            _ => Ok(()),
        }
    }

    /// Refuses a field unless it is blank.
    pub fn refuse(&mut self, key: &str, why: &str) -> Result<()> {
        match self.0.remove(key) {
            Some(value) if !is_blank(&value) => {
                Err(Failure::invalid(key, format!("is not supported, because {why}")))
            }
            _ => Ok(()),
        }
    }

    /// Reads a body of the form `{"ACTION": ARGUMENTS}`. Clients write absent arguments as null or as an empty text.
    pub fn action(self) -> Result<(String, Self)> {
        let mut entries = self.0.into_iter();
        let (Some((name, arguments)), None) = (entries.next(), entries.next()) else {
            return Err(unsupported("the body must have exactly one action"));
        };
        let arguments = if is_blank(&arguments) { Self::default() } else { Self::of(&name, arguments)? };
        Ok((name, arguments))
    }

    /// Refuses the fields that were not taken, unless they are blank.
    pub fn finish(self) -> Result<()> {
        match self.0.iter().find(|(_, value)| !is_blank(value)) {
            Some((key, _)) => {
                Err(Failure::invalid(key, "is not supported by Holm").hint("send the request without it"))
            }
            None => Ok(()),
        }
    }

    /// The fields that were not taken.
    pub fn rest(self) -> Map<String, Value> {
        self.0
    }
}

fn missing(key: &str) -> Failure {
    Failure::missing(key, "is required")
}

fn is_blank(value: &Value) -> bool {
    match value {
        Value::Null => true,
        Value::String(text) => text.is_empty(),
        Value::Array(items) => items.is_empty(),
        Value::Object(map) => map.is_empty(),
        Value::Bool(_) | Value::Number(_) => false,
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn fields(value: Value) -> Fields {
        Fields::of("the body", value).unwrap()
    }

    #[test]
    fn only_blank_fields_may_be_left_over() {
        assert_eq!(fields(json!({"a": null, "b": "", "c": [], "d": {}})).finish(), Ok(()));
        for value in [json!(false), json!(0), json!("x"), json!([null])] {
            let refused = fields(json!({"qos": value})).finish().unwrap_err();
            assert_eq!(refused.detail, "qos: is not supported by Holm");
        }
    }

    #[test]
    fn numbers_and_booleans_can_be_texts() {
        let mut given = fields(json!({"ram": "64", "disk": -1, "vcpus": 1.5, "public": "True"}));
        assert_eq!(given.number::<u64>("ram"), Ok(Some(64)));
        assert_eq!(given.flag("public"), Ok(Some(true)));
        assert!(given.number::<u64>("disk").is_err() && given.number::<u64>("vcpus").is_err());
    }
}
