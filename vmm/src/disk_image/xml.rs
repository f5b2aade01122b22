//! A tree of XML elements under their local names. Exporters omit namespaces and break off files, so it keeps whatever precedes a
//! fault, and reports the fault's line.

use xmlparser::{ElementEnd, Token, Tokenizer};

const DEPTH_MAX: usize = 64;
const ELEMENTS_MAX: usize = 100_000;

#[derive(Debug, Default)]
pub(super) struct Element<'a> {
    pub name: &'a str,
    attributes: Vec<(&'a str, String)>,
    text: String,
    pub children: Vec<Element<'a>>,
}

/// Returns an element without a name that contains the document, and the line from which `text` is not understood.
pub(super) fn parse(text: &str) -> (Element<'_>, Option<usize>) {
    let document = text.trim_start();
    let (mut open, mut count, mut read_bytes) = (vec![Element::default()], 0, 0);
    let mut is_whole = true;
    for token in Tokenizer::from(document) {
        match token {
            Ok(token) if count < ELEMENTS_MAX && add(&mut open, token) => {
                count += usize::from(matches!(token, Token::ElementStart { .. }));
                read_bytes = token.span().end();
            }
            _ => {
                is_whole = false;
                break;
            }
        }
    }
    is_whole &= open.len() == 1 && count > 0;
    while close(&mut open) {}
    let line = || text[..text.len() - document.len() + read_bytes].matches('\n').count() + 1;
    (open.pop().unwrap_or_default(), (!is_whole).then(line))
}

/// False if the token does not fit.
fn add<'a>(open: &mut Vec<Element<'a>>, token: Token<'a>) -> bool {
    let Some(current) = open.last_mut() else { return false };
    match token {
        Token::ElementStart { local, .. } => {
            open.push(Element { name: local.as_str(), ..Element::default() })
        }
        Token::Attribute { local, value, .. } => current.attributes.push((local.as_str(), unescaped(&value))),
        Token::Text { text } => current.text += &unescaped(&text),
        Token::Cdata { text, .. } => current.text += &text,
        Token::ElementEnd { end: ElementEnd::Empty, .. } => return close(open),
        Token::ElementEnd { end: ElementEnd::Close(_, local), .. } => {
            return current.name == local.as_str() && close(open);
        }
        // Declarations, comments and the end of a start tag have no content.
        _ => {}
    }
    open.len() <= DEPTH_MAX
}

fn close(open: &mut Vec<Element<'_>>) -> bool {
    let [.., parent, last] = &mut open[..] else { return false };
    parent.children.push(std::mem::take(last));
    open.pop().is_some()
}

/// An unknown entity stays as it is.
fn unescaped(text: &str) -> String {
    let character = |entity: &str| match entity {
        "lt" => Some('<'),
        "gt" => Some('>'),
        "amp" => Some('&'),
        "quot" => Some('"'),
        "apos" => Some('\''),
        _ => char::from_u32(match entity.strip_prefix("#x") {
            Some(hex) => u32::from_str_radix(hex, 16).ok()?,
            None => entity.strip_prefix('#')?.parse().ok()?,
        }),
    };
    let mut parts = text.split('&');
    let mut plain = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        match part.split_once(';').and_then(|(entity, rest)| Some((character(entity)?, rest))) {
            Some((character, rest)) => plain += &format!("{character}{rest}"),
            None => plain += &format!("&{part}"),
        }
    }
    plain
}

impl<'a> Element<'a> {
    /// An empty attribute counts as absent.
    pub fn attribute(&self, name: &str) -> Option<&str> {
        let found = self.attributes.iter().find(|(key, _)| *key == name);
        found.map(|(_, value)| value.trim()).filter(|value| !value.is_empty())
    }

    pub fn text(&self) -> Option<&str> {
        Some(self.text.trim()).filter(|text| !text.is_empty())
    }

    pub fn child_text(&self, name: &str) -> Option<&str> {
        self.children.iter().find(|child| child.name == name)?.text()
    }

    /// The elements at any depth that pass `test`, in the order of the document.
    pub fn find_all(&self, test: &impl Fn(&Self) -> bool) -> Vec<&Self> {
        self.children
            .iter()
            .flat_map(|child| test(child).then_some(child).into_iter().chain(child.find_all(test)))
            .collect()
    }

    pub fn all_named(&self, name: &str) -> Vec<&Self> {
        self.find_all(&|element| element.name == name)
    }
}
