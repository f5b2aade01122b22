//! The words for a request. Its route declares the phrase, and the request's [`Notes`] supply the names.

use holm_model::State;
use holm_model::names::split_cell;
use percent_encoding::percent_decode_str;
use uuid::Uuid;

use super::bounds::without_secrets;
use super::notes::Notes;
use super::object::Object;
use crate::access::route_policy::Audit;

/// Longest name from a path, in characters.
const NAME_MAX: usize = 200;

/// The kinds and the names or ids in a path.
type Subjects = Vec<(String, String)>;

pub struct Action {
    audit: Audit,
    phrase: &'static str,
    subjects: Subjects,
    /// The cell, if the top relays the request to its API.
    remote: Option<String>,
}

impl Action {
    /// The action of a request for `path`, which `route` serves here or in a cell. None for most reads.
    pub fn new(route: &str, audit: Audit, path: &str) -> Option<Self> {
        let phrase = match audit {
            Audit::Unrecorded | Audit::OfTarget => return None,
            Audit::Step => "",
            Audit::Phrase(phrase) | Audit::Export(phrase) | Audit::OneOf(phrase, _) => phrase,
        };
        let (remote, path) =
            holm_api::remote::split(path).map_or((None, path), |(cell, path)| (Some(cell), path));
        Some(Self { audit, phrase, subjects: subjects(phrase, route, path), remote: remote.map(decoded) })
    }

    /// Selects one of the actions of a route.
    pub fn variant(self, name: Option<&str>) -> Self {
        let Audit::OneOf(_, variants) = self.audit else { return self };
        let own = variants.iter().find(|(own, _)| Some(*own) == name);
        Self { phrase: own.map_or(self.phrase, |(_, phrase)| phrase), ..self }
    }

    /// Whether the request is a step of an action that another request has begun or will complete.
    pub fn is_step(&self) -> bool {
        self.audit == Audit::Step
    }

    pub fn is_export(&self) -> bool {
        matches!(self.audit, Audit::Export(_))
    }

    /// Looks up the objects in the path. Call it before the request can delete them.
    pub fn resolve(&mut self, state: &State, project: &str, notes: &mut Notes) {
        if let Some(cell) = &self.remote {
            notes.locate(state, cell);
        }
        for (kind, name) in &mut self.subjects {
            let found = match &self.remote {
                None => Object::find(state, project, kind, name),
                // The top has no records of a cell's other objects.
                Some(cell) if kind == "VM" => Object::find(state, project, kind, &format!("{name}@{cell}")),
                Some(_) => None,
            };
            if let Some(object) = found {
                name.clone_from(&object.name);
                notes.add(state, object);
            } else if kind == "VM" || kind == "item" {
                let (local, cell) = split_cell(name);
                if let Some(cell) = cell {
                    notes.locate(state, cell);
                }
                *name = local.rsplit('/').next().unwrap_or(local).to_owned();
                if kind == "VM" {
                    notes.unknown_vm(name);
                }
            }
        }
    }

    /// `names` and `details` are as in [`Notes`].
    pub fn summary(&self, names: &[String], cell: Option<&str>, details: &[String]) -> Option<String> {
        if self.is_step() {
            return None;
        }
        let remote = self.remote.as_deref().map(quoted);
        let cell = cell.or(remote.as_deref());
        let mut shows_cell = self.phrase.contains("{cell}");
        let mut words = Vec::new();
        for word in self.phrase.split(' ') {
            let Some((kind, _)) = placeholder(word) else {
                words.push(word.to_owned());
                continue;
            };
            let mut names = self.names_of(&kind, names);
            if let Some(cell) = cell.filter(|_| kind == "VM" && !names.is_empty()) {
                names = names.iter().map(|name| format!("{name}@{cell}")).collect();
                shows_cell = true;
            }
            words.push(match names.as_slice() {
                [] if kind.starts_with(['a', 'e', 'i', 'o']) => format!("an {kind}"),
                [] => format!("a {kind}"),
                names => format!("{kind} {}", names.join(", ")),
            });
        }
        words.extend(cell.filter(|_| !shows_cell).map(|cell| format!("in cell {cell}")));
        let sentence = words.join(" ");
        Some(if details.is_empty() { sentence } else { format!("{sentence}: {}", details.join(", ")) })
    }

    fn names_of(&self, kind: &str, names: &[String]) -> Vec<String> {
        let label = if kind == "item" { holm_model::Kind::Trash.to_string() } else { kind.to_owned() };
        let noted = names.iter().filter_map(|name| name.rsplit_once(' '));
        let mut noted = noted.filter(|(own, _)| *own == label).map(|(_, name)| name.to_owned());
        match self.subjects.iter().find(|(own, _)| own == kind) {
            Some((_, id)) if Uuid::try_parse(id).is_ok() => vec![noted.next().unwrap_or_else(|| id.clone())],
            Some((_, name)) => vec![quoted(name)],
            None => noted.collect(),
        }
    }
}

/// A path can contain any text, which must not read as a part of the phrase.
fn quoted(name: &str) -> String {
    let is_plain = name.chars().all(|c| c.is_alphanumeric() || "-_.@/+".contains(c));
    let name = without_secrets(name);
    if is_plain { name } else { format!("{name:?}") }
}

/// The kind of the object, and the parameter of the path that may name it.
fn placeholder(word: &str) -> Option<(String, &str)> {
    let inner = word.strip_prefix('{')?.strip_suffix('}')?;
    let (kind, parameter) = inner.split_once('=').unwrap_or((inner, inner));
    Some((kind.replace('_', " "), parameter))
}

fn decoded(segment: &str) -> String {
    percent_decode_str(segment).decode_utf8_lossy().chars().take(NAME_MAX).collect()
}

fn subjects(phrase: &str, route: &str, path: &str) -> Subjects {
    let subject = |(own, segment): (&str, &str)| {
        let (_, parameter) = placeholder(own)?;
        let mut named = phrase.split(' ').filter_map(placeholder);
        named.find(|(_, it)| it.eq_ignore_ascii_case(parameter)).map(|(kind, _)| (kind, decoded(segment)))
    };
    route.split('/').zip(path.split('/')).filter_map(subject).collect()
}
