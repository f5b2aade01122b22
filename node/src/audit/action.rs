//! The words for a request. `phrases.txt` has the phrase of each route, and the request's [`Notes`] supply the names.

use std::sync::LazyLock;

use holm_model::State;
use holm_model::names::split_cell;
use percent_encoding::percent_decode_str;
use uuid::Uuid;

use super::bounds::without_secrets;
use super::notes::Notes;
use super::object::Object;

const STEP: &str = "-";
/// In place of a method, for the lines about an OpenStack route that serves several actions.
const VARIANT: &str = "ACTION";
/// Longest name from a path, in characters.
const NAME_MAX: usize = 200;

/// Method, path, phrase, and the path's fixed beginning, which rules most lines out quickly.
static PHRASES: LazyLock<Vec<(&str, &str, &str, &str)>> = LazyLock::new(|| {
    let lines = include_str!("phrases.txt").lines().filter(|line| !line.starts_with('#'));
    let routes = lines.filter_map(|line| {
        let (methods, rest) = line.split_once(' ')?;
        let (path, phrase) = rest.split_once(' ')?;
        let prefix = path.split(['*', '{']).next()?.trim_end_matches('/');
        Some(methods.split(',').map(move |method| (method, path, phrase, prefix)))
    });
    routes.flatten().collect()
});

/// The kinds and the names or ids in a path.
type Subjects = Vec<(String, String)>;

pub struct Action {
    phrase: &'static str,
    subjects: Subjects,
    /// The cell, if the top relays the request to its API.
    remote: Option<String>,
}

impl Action {
    /// None for most reads, and for unknown routes.
    pub fn of(method: &str, path: &str) -> Option<Self> {
        let (remote, path) =
            holm_api::remote::split(path).map_or((None, path), |(cell, path)| (Some(cell), path));
        let method = if method == "HEAD" { "GET" } else { method };
        let mut lines = PHRASES.iter().filter(|line| line.0 == method && path.starts_with(line.3));
        lines.find_map(|&(_, pattern, phrase, _)| {
            Some(Self { phrase, subjects: subjects(pattern, path)?, remote: remote.map(decoded) })
        })
    }

    /// Selects one of the actions of a route.
    pub fn variant(self, name: Option<&str>) -> Self {
        let own = name.and_then(|name| Self::of(VARIANT, name));
        Self { phrase: own.map_or(self.phrase, |own| own.phrase), ..self }
    }

    /// Whether the request is a step of an action that another request has begun or will complete.
    pub fn is_step(&self) -> bool {
        self.phrase == STEP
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
            let Some(kind) = placeholder(word) else {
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

fn placeholder(word: &str) -> Option<String> {
    Some(word.strip_prefix('{')?.strip_suffix('}')?.replace('_', " "))
}

fn decoded(segment: &str) -> String {
    percent_decode_str(segment).decode_utf8_lossy().chars().take(NAME_MAX).collect()
}

/// None unless `path` matches `pattern`.
fn subjects(pattern: &str, path: &str) -> Option<Subjects> {
    let mut segments = path.split('/');
    let mut own = pattern.trim_end_matches("/**").split('/');
    let fits =
        own.all(|own| segments.next().is_some_and(|segment| own == segment || own.starts_with(['*', '{'])));
    let pairs = pattern.split('/').zip(path.split('/'));
    (fits && (segments.next().is_none() || pattern.ends_with("/**")))
        .then(|| pairs.filter_map(|(own, segment)| Some((placeholder(own)?, decoded(segment)))).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_recorded_route_has_a_phrase() {
        let lacks_phrase = |line: &&str| {
            let words: Vec<_> = line.split_whitespace().collect();
            let is_recorded = words[0] != "GET" || ["support", "operator"].contains(&words[2]);
            is_recorded
                && holm_api::remote::split(words[1]).is_none()
                && Action::of(words[0], words[1]).is_none()
        };
        let missing: Vec<_> =
            include_str!("../../tests/route_rights.txt").lines().filter(lacks_phrase).collect();
        assert!(missing.is_empty(), "add these routes to node/src/audit/phrases.txt: {missing:#?}");
    }

    #[test]
    fn summary_names_the_objects_and_their_cell() {
        let names = ["VM till".to_owned(), "backup repository nas".to_owned()];
        for (method, path, expected) in [
            ("POST", "/v1/vms", "Create VM till"),
            ("POST", "/v1/images", "Import an image"),
            ("POST", "/v1/vms/00000000-0000-0000-0000-000000000007/stop", "Stop VM till"),
            ("POST", "/v1/cells/berlin/api/v1/vms/till/reboot", "Reboot VM till@berlin"),
            ("DELETE", "/v1/cells/berlin/api/v1/volumes/data", "Delete volume data in cell berlin"),
            ("DELETE", "/v1/vms/till/snapshots/a", "Delete snapshot a of VM till"),
            ("DELETE", "/v1/people/ben%40example.com", "Remove person ben@example.com"),
            ("DELETE", "/v1/access-tokens/holm_Secret", "Delete access token holm_…"),
            ("DELETE", "/v1/flavors/a%0Ab", r#"Delete flavor "a\nb""#),
        ] {
            assert_eq!(Action::of(method, path).unwrap().summary(&names, None, &[]).unwrap(), expected);
        }
    }

    #[test]
    fn openstack_action_has_its_own_phrase() {
        let action =
            Action::of("POST", "/compute/v2.1/servers/till/action").unwrap().variant(Some("forceDelete"));
        assert_eq!(action.summary(&[], None, &[]).unwrap(), "Purge VM till");
    }
}
