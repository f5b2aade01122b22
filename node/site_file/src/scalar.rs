//! Reads the single values of a site file.

use holm_api::quantity;
use serde_json::Value as Json;

use crate::format::Shape;

pub fn scalar(shape: &Shape, text: String) -> Result<Json, String> {
    Ok(match shape {
        Shape::Flag => match text.trim().to_ascii_lowercase().as_str() {
            "true" | "yes" | "on" => true.into(),
            "false" | "no" | "off" => false.into(),
            _ => return Err(format!("`{text}` is not true or false")),
        },
        Shape::Whole => {
            text.trim().parse::<i64>().map_err(|_| format!("`{text}` is not a whole number"))?.into()
        }
        Shape::Size(unit) => quantity::size(text.trim().trim_end_matches("/s"), *unit)
            .map_err(|error| error.to_string())?
            .into(),
        Shape::Duration => {
            (quantity::duration(&text).map_err(|error| error.to_string())?.as_millis().div_ceil(1_000) as u64)
                .into()
        }
        Shape::Milliseconds => {
            (quantity::duration(&text).map_err(|error| error.to_string())?.as_millis() as u64).into()
        }
        Shape::ByteRate => quantity::bytes_per_s(&text)?.into(),
        Shape::BitRate => quantity::bits_per_s(&text)?.into(),
        Shape::Choice(choices) => {
            let found = choices.iter().find(|choice| choice.eq_ignore_ascii_case(text.trim()));
            (*found.ok_or_else(|| format!("`{text}` is not one of {}", choices.join(", ")))?).into()
        }
        _ => text.into(),
    })
}

/// The only line of a file with a secret, as any editor saves it. The error does not quote the text.
pub fn secret_line(text: &str) -> Result<String, String> {
    match text.trim_start_matches('\u{feff}').trim_end_matches(['\r', '\n']) {
        "" => Err("the file is empty".to_owned()),
        line if line.contains(['\r', '\n']) => Err("the secret must be its only line".to_owned()),
        line => Ok(line.to_owned()),
    }
}
