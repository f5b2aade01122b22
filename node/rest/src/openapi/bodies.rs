//! Corrects the bodies that utoipa derives from Rust's types, because generated clients would send or parse them wrongly.

use utoipa::openapi::path::Operation;
use utoipa::openapi::schema::{KnownFormat, ObjectBuilder, Schema, SchemaFormat, Type};
use utoipa::openapi::{Content, RefOr};

const BYTES: &str = "application/octet-stream";

pub fn correct(operation: &mut Operation) {
    if let Some(RefOr::T(request)) = &mut operation.request_body {
        for (media_type, content) in &mut request.content {
            match is_binary(media_type) {
                true => *content = binary(),
                false => remove_null(content),
            }
        }
    }
    for response in operation.responses.responses.values_mut() {
        let RefOr::T(response) = response else { continue };
        let media_types: Vec<String> = response.content.keys().filter(|it| is_binary(it)).cloned().collect();
        for media_type in media_types {
            response.content.insert(media_type, binary());
            // A generator omits a response unless it knows one of its media types, and some know only this binary one.
            response.content.insert(BYTES.to_owned(), binary());
        }
    }
}

fn is_binary(media_type: &str) -> bool {
    !media_type.starts_with("text/") && !media_type.ends_with("json")
}

/// utoipa describes `Vec<u8>` as an array of numbers.
fn binary() -> RefOr<Content> {
    let format = SchemaFormat::KnownFormat(KnownFormat::Binary);
    let schema = ObjectBuilder::new().schema_type(Type::String).format(Some(format)).build();
    RefOr::T(Content::new(Some(RefOr::T(Schema::Object(schema)))))
}

/// utoipa describes `Option<T>` as `T` or `null`. An optional body can be absent, but the daemon refuses `null`.
fn remove_null(content: &mut RefOr<Content>) {
    let RefOr::T(content) = content else { return };
    if let Some(RefOr::T(Schema::OneOf(choices))) = &content.schema
        && let [body @ RefOr::Ref(_), RefOr::T(Schema::Object(null))] = choices.items.as_slice()
        && null.schema_type == Type::Null.into()
    {
        content.schema = Some(body.clone());
    }
}
