//! The fields `message_code` and `message_args` of events and problems.

use holm_model::Message;
use holm_model::message::Value;
use serde_json::Value as Json;

/// The `message_code` of a message.
pub fn code(message: &Message) -> Option<String> {
    Some(message.as_coded()?.code().to_owned())
}

/// The `message_args` of a message. A nested message becomes an object with the same two fields.
pub fn arguments(message: &Message) -> Option<Json> {
    let arguments = message.as_coded()?.arguments();
    Some(Json::Object(arguments.map(|(name, value)| (name.to_owned(), json(value))).collect()))
}

fn json(value: &Value) -> Json {
    match value {
        Value::Number(number) => serde_json::Number::from_i128(*number).into(),
        Value::Message(Message::Text(text)) => text.as_str().into(),
        Value::Message(nested) => Json::from_iter([
            ("message_code", Json::from(code(nested))),
            ("message_args", arguments(nested).into()),
        ]),
        Value::List(items) => items.iter().map(json).collect(),
    }
}
