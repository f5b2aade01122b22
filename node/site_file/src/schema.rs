//! The JSON Schema of a site file, for editors.

use serde_json::{Map, Value, json};

use crate::format::{Field, SECTIONS, Shape};

pub fn schema() -> Value {
    let mut properties = json!({
        "version": {"enum": [1, "1"], "description": "The version of the format."},
        "name": {"type": "string", "description": "The cluster remembers the file's records under this name."},
        "renamed_from": {"type": "string", "description": "The earlier name of the file, whose records it takes over."},
        "project": {"type": "string", "description": "The project of the records."},
        "variables": {
            "type": ["object", "null"],
            "additionalProperties": {"type": ["string", "number", "boolean", "null"]},
            "description": "The default of each variable. One without a default must be given.",
        },
    });
    for section in SECTIONS {
        let record = map(section.fields);
        properties[section.key] =
            if section.is_list { json!({"type": ["array", "null"], "items": record}) } else { record };
    }
    json!({
        "$schema": "https://json-schema.org/draft/2020-12/schema",
        "title": "Holm site file",
        "type": "object",
        "required": ["version", "name"],
        "properties": properties,
        "patternProperties": {"^x-": true},
        "additionalProperties": false,
    })
}

fn map(fields: &[Field]) -> Value {
    let described = |field: &Field| {
        let mut schema = shape(&field.shape);
        schema["description"] = field.help.into();
        (field.key.to_owned(), schema)
    };
    let required: Vec<_> = fields.iter().filter(|field| field.is_required).map(|field| field.key).collect();
    let kind =
        if required == [fields[0].key] { json!(["object", "string", "integer"]) } else { json!("object") };
    json!({"type": kind, "required": required, "properties": Map::from_iter(fields.iter().map(described)), "additionalProperties": false})
}

fn shape(of: &Shape) -> Value {
    let or_variable = |schema: Value| json!({"anyOf": [schema, {"type": "string", "pattern": "\\$\\{"}]});
    match of {
        Shape::Flag => or_variable(json!({"enum": [true, false, "yes", "no", "on", "off"]})),
        Shape::Whole => or_variable(json!({"type": "integer"})),
        Shape::Choice(choices) => or_variable(json!({"enum": choices})),
        Shape::Text
        | Shape::File
        | Shape::SecretFile
        | Shape::Size(_)
        | Shape::Duration
        | Shape::Milliseconds
        | Shape::BitRate
        | Shape::ByteRate => {
            json!({"type": ["string", "number"]})
        }
        Shape::List(item) => json!({"anyOf": [{"type": "array", "items": shape(item)}, shape(item)]}),
        Shape::Pairs => {
            json!({"type": "object", "additionalProperties": {"type": ["string", "number", "boolean"]}})
        }
        Shape::Map(fields) => map(fields),
    }
}
