//! Fills the template of a code with its arguments. The frozen texts use this too, so its results must never change.

use super::{Coded, Message, Value};

/// A text for each code. `{name}` stands for an argument, and `{name|style}` for an argument in a style. A list is joined
/// with commas. The styles `semicolons`, `quoted` and `char` are built in.
pub struct Templates {
    /// Pairs of a code and its template.
    pub tables: &'static [&'static [(&'static str, &'static str)]],
    /// Writes a value in any other style.
    pub style: fn(&Value, &str) -> Option<String>,
}

impl Templates {
    pub fn get(&self, code: &str) -> Option<&'static str> {
        self.tables.iter().copied().flatten().find(|(known, _)| *known == code).map(|(_, text)| *text)
    }

    /// The text of `message`. A code without a template is shown with its arguments.
    pub fn render(&self, message: &Message) -> String {
        match message {
            Message::Text(text) => text.clone(),
            Message::Coded(coded) => self.fill(coded).unwrap_or_else(|| self.without_template(coded)),
        }
    }

    /// The text of `value`, with `separator` between the items of a list.
    pub fn join(&self, value: &Value, separator: &str) -> String {
        match value {
            Value::Number(number) => number.to_string(),
            Value::Message(message) => self.render(message),
            Value::List(items) => {
                items.iter().map(|item| self.join(item, separator)).collect::<Vec<_>>().join(separator)
            }
        }
    }

    fn fill(&self, coded: &Coded) -> Option<String> {
        let mut rest = self.get(coded.code())?;
        let mut text = String::new();
        while let Some((before, after)) = rest.split_once('{') {
            let (placeholder, after) = after.split_once('}')?;
            let (name, style) = placeholder.split_once('|').unwrap_or((placeholder, ""));
            let (_, value) = coded.arguments().find(|(argument, _)| *argument == name)?;
            text.push_str(before);
            text.push_str(&self.styled(value, style)?);
            rest = after;
        }
        Some(text + rest)
    }

    fn styled(&self, value: &Value, style: &str) -> Option<String> {
        match style {
            "" => Some(self.join(value, ", ")),
            "semicolons" => Some(self.join(value, "; ")),
            "quoted" => Some(format!("{:?}", self.join(value, ", "))),
            "char" => Some(format!("{:?}", self.join(value, ", ").chars().next()?)),
            _ => (self.style)(value, style),
        }
    }

    fn without_template(&self, coded: &Coded) -> String {
        let code = coded.code().replace('_', " ");
        let arguments = coded.arguments().map(|(name, value)| format!("{name}: {}", self.join(value, ", ")));
        match arguments.collect::<Vec<_>>().as_slice() {
            [] => code,
            arguments => format!("{code} ({})", arguments.join("; ")),
        }
    }
}
