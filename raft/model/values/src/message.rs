//! Messages in the state and in replies: a code with named arguments, or a text that Holm did not compose here.
//!
//! A [`Message`] has no `Display`. `holm-wording` puts it into words outside the model, so a change of wording cannot
//! change the state. Build one with a function of [`codes`](crate::codes).

mod argument;
mod encoding;
mod template;

use std::borrow::Cow;
use std::sync::Arc;

pub use self::argument::{Argument, Value};
pub use self::template::Templates;

/// Longest text that the state keeps, in bytes.
pub(crate) const TEXT_MAX: usize = 1024;

/// The details of a refusal, an event or a fault.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Message {
    /// A name, a text from a user, a host or another cluster, or a sentence stored before cluster version 6. Encoded as a
    /// plain string.
    Text(String),
    /// Encoded as `{code: {argument: value, …}}`.
    Coded(Arc<Coded>),
}

/// A code and its arguments.
#[derive(Debug, PartialEq, Eq)]
pub struct Coded {
    code: Name,
    arguments: Vec<(Name, Value)>,
}

/// Borrowed from the table of codes, or owned after decoding. Decoding accepts unknown names.
type Name = Cow<'static, str>;

impl Coded {
    pub fn code(&self) -> &str {
        &self.code
    }

    /// The arguments by name, in the order of the table of codes.
    pub fn arguments(&self) -> impl Iterator<Item = (&str, &Value)> {
        self.arguments.iter().map(|(name, value)| (name.as_ref(), value))
    }
}

impl Message {
    pub(crate) fn coded(code: &'static str, arguments: &[(&'static str, &dyn Argument)]) -> Self {
        let arguments = arguments.iter().map(|(name, argument)| (Cow::Borrowed(*name), argument.value()));
        Self::Coded(Arc::new(Coded { code: Cow::Borrowed(code), arguments: arguments.collect() }))
    }

    pub fn is_coded(&self) -> bool {
        matches!(self, Self::Coded(_))
    }

    pub fn as_coded(&self) -> Option<&Coded> {
        match self {
            Self::Text(_) => None,
            Self::Coded(coded) => Some(coded),
        }
    }

    pub fn as_text(&self) -> Option<&str> {
        match self {
            Self::Text(text) => Some(text),
            Self::Coded(_) => None,
        }
    }

    /// The message with each of its texts cut to [`MESSAGE_MAX`](crate::limits::MESSAGE_MAX) bytes.
    pub fn clip(&self) -> Self {
        match self {
            Self::Text(text) => clipped(text).into(),
            Self::Coded(coded) if coded.arguments.iter().any(|(_, value)| value.is_too_long()) => {
                let arguments = coded.arguments.iter().map(|(name, value)| (name.clone(), value.clip()));
                Self::Coded(Arc::new(Coded { code: coded.code.clone(), arguments: arguments.collect() }))
            }
            Self::Coded(_) => self.clone(),
        }
    }

    /// Whether the two messages differ at most in their numbers, once they are clipped.
    pub fn equals_except_numbers(&self, other: &Self) -> bool {
        fn without_digits(text: &str) -> impl Iterator<Item = u8> {
            clipped(text).bytes().filter(|byte| !byte.is_ascii_digit())
        }
        match (self, other) {
            (Self::Text(a), Self::Text(b)) => without_digits(a).eq(without_digits(b)),
            (Self::Coded(a), Self::Coded(b)) => {
                let mut pairs = a.arguments.iter().zip(&b.arguments);
                a.code == b.code && pairs.all(|((_, a), (_, b))| a.equals_except_numbers(b))
            }
            _ => false,
        }
    }
}

/// The first [`TEXT_MAX`] bytes of `text`, cut at a character boundary.
pub(crate) fn clipped(text: &str) -> &str {
    &text[..text.floor_char_boundary(TEXT_MAX)]
}

/// The empty text.
impl Default for Message {
    fn default() -> Self {
        Self::Text(String::new())
    }
}

impl From<String> for Message {
    fn from(text: String) -> Self {
        Self::Text(text)
    }
}

impl From<&str> for Message {
    fn from(text: &str) -> Self {
        Self::Text(text.to_owned())
    }
}
