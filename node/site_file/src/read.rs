//! Reads a site file. Variables are filled into values after parsing, so they cannot change the structure.

mod typed;
mod variables;

use std::collections::{BTreeMap, BTreeSet};

use holm_api::quantity;
use serde_json::{Map, Value as Json};

use self::typed::typed_record;
use crate::format::{self, Field, SECTIONS, Section, Shape};
use crate::scalar::{scalar, secret_line};
use crate::yaml::{self, Entry, Node, TEXT_BYTES_MAX, Value};
use crate::{Declared, FILE_BYTES_MAX, FileError, Record, Site};

const HEAD_KEYS: [&str; 5] = ["version", "name", "renamed_from", "project", "variables"];

/// A file that can be read with several sets of variables.
pub struct Parsed {
    entries: Vec<Entry>,
}

/// Gives the text of a file that the site file names, or the reason why it cannot.
type Load<'a> = dyn FnMut(&str) -> Result<String, String> + 'a;

struct Reader<'a> {
    variables: BTreeMap<String, Option<String>>,
    used: BTreeSet<String>,
    load: &'a mut Load<'a>,
    text_bytes: usize,
    ambiguity: Option<FileError>,
}

/// Reads a file once.
///
/// # Errors
/// The first problem of the file.
pub fn read(
    text: &str,
    variables: &BTreeMap<String, String>,
    files: &BTreeMap<String, String>,
) -> Result<Site, FileError> {
    let mut load =
        |path: &str| files.get(path).cloned().ok_or_else(|| "the request does not include it".to_owned());
    Ok(Parsed::new(text)?.read(variables, &mut load)?.0)
}

impl Parsed {
    /// # Errors
    /// When the text is not YAML, exceeds a limit, or has another version.
    pub fn new(text: &str) -> Result<Self, FileError> {
        if text.len() > FILE_BYTES_MAX {
            return Err(FileError::new(1, "the file is larger than 2 MiB"));
        }
        let root = yaml::parse(text.trim_start_matches('\u{feff}'))?;
        let Value::Map(entries) = &*root.value else {
            return Err(FileError::new(root.line, "a site file is a map that begins with `version: 1`"));
        };
        let version = entries.iter().find(|entry| entry.key == "version");
        let version = version.ok_or_else(|| {
            FileError::new(root.line, "the key `version` is missing. Begin the file with `version: 1`")
        })?;
        if !matches!(&*version.node.value, Value::Text(text) if text == format::VERSION) {
            return Err(FileError::new(version.line, "this release of Holm reads only `version: 1`"));
        }
        let known = || HEAD_KEYS.into_iter().chain(SECTIONS.iter().map(|section| section.key));
        // Keys with `x-` hold anchors.
        match entries.iter().find(|entry| !entry.key.starts_with("x-") && known().all(|key| key != entry.key))
        {
            Some(entry) => Err(unknown_key(entry, known())),
            None => Ok(Self { entries: entries.clone() }),
        }
    }

    /// Returns the site, and the names of the given variables that the file neither declares nor uses.
    ///
    /// # Errors
    /// The first problem of the file.
    pub fn read(
        &self,
        given: &BTreeMap<String, String>,
        load: &mut Load<'_>,
    ) -> Result<(Site, Vec<String>), FileError> {
        let mut load = |path: &str| load(path);
        let mut reader = Reader {
            variables: self.defaults()?,
            used: BTreeSet::new(),
            load: &mut load,
            text_bytes: 0,
            ambiguity: None,
        };
        reader.used.extend(reader.variables.keys().cloned());
        let mut defaults = reader.variables.iter().filter(|(name, _)| !given.contains_key(*name));
        let shortened = defaults.find_map(|(name, value)| quantity::shortened_number(name, value.as_ref()?));
        reader.ambiguity =
            shortened.zip(self.find("variables")).map(|(why, entry)| FileError::new(entry.line, why));
        reader.variables.extend(given.iter().map(|(name, value)| (name.clone(), Some(value.clone()))));
        let mut head = |key| self.find(key).map(|entry| reader.text(key, &entry.node)).transpose();
        let (name, renamed_from, project) = (head("name")?, head("renamed_from")?, head("project")?);
        let name = name.ok_or_else(|| {
            FileError::new(1, "the key `name` is missing. The cluster recognises the file by this name")
        })?;
        let mut site = Site { name, renamed_from, project, ..Site::default() };
        let mut lines = BTreeMap::new();
        for (section, entry) in SECTIONS.iter().filter_map(|section| Some((section, self.find(section.key)?)))
        {
            let nodes = match (&*entry.node.value, section.is_list) {
                (Value::List(nodes), true) => nodes.as_slice(),
                (_, true) => {
                    return Err(FileError::new(
                        entry.line,
                        format!("`{}` must be a list whose items begin with `- name:`", entry.key),
                    ));
                }
                (_, false) => std::slice::from_ref(&entry.node),
            };
            for node in nodes {
                let record = reader.record(section, node)?;
                if let Some(first) = lines.insert(record.key(), node.line) {
                    return Err(FileError::new(
                        node.line,
                        format!(
                            "{} `{}` is already on line {first}",
                            holm_api::site::noun(section.key),
                            record.name()
                        ),
                    ));
                }
                site.records.push(Declared { line: node.line, record });
            }
        }
        site.ambiguity = reader.ambiguity.take();
        Ok((site, given.keys().filter(|name| !reader.used.contains(*name)).cloned().collect()))
    }

    /// The value of a key such as `name`, even if the records lack variables. None if it is missing or cannot be read.
    pub fn head_value(&self, key: &str, given: &BTreeMap<String, String>) -> Option<String> {
        let mut load = |_: &str| Err(String::new());
        let mut reader = Reader {
            variables: self.defaults().ok()?,
            used: BTreeSet::new(),
            load: &mut load,
            text_bytes: 0,
            ambiguity: None,
        };
        reader.variables.extend(given.iter().map(|(name, value)| (name.clone(), Some(value.clone()))));
        reader.text(key, &self.find(key)?.node).ok()
    }

    fn find(&self, key: &str) -> Option<&Entry> {
        self.entries.iter().find(|entry| entry.key == key && !matches!(*entry.node.value, Value::Null))
    }

    fn defaults(&self) -> Result<BTreeMap<String, Option<String>>, FileError> {
        let Some(declared) = self.find("variables") else { return Ok(BTreeMap::new()) };
        let default = |entry: &Entry| match &*entry.node.value {
            Value::Null => Ok((entry.key.clone(), None)),
            Value::Text(text) if text.contains("${") => {
                Err(FileError::new(entry.line, "the default of a variable cannot use another one"))
            }
            Value::Text(text) => Ok((entry.key.clone(), Some(text.clone()))),
            _ => Err(FileError::new(
                entry.line,
                format!("the variable `{}` must have a single value, or none", entry.key),
            )),
        };
        entries("variables", &declared.node)?.iter().map(default).collect()
    }
}

impl Reader<'_> {
    fn record(&mut self, section: &Section, node: &Node) -> Result<Record, FileError> {
        typed_record(section.key, self.map(section.key, section.fields, node)?, node.line)
    }

    fn map(&mut self, key: &str, fields: &[Field], node: &Node) -> Result<Map<String, Json>, FileError> {
        let short;
        let given = match &*node.value {
            Value::Text(_) if fields[0].is_required && fields[1..].iter().all(|field| !field.is_required) => {
                short = [Entry { key: fields[0].key.to_owned(), line: node.line, node: node.clone() }];
                &short[..]
            }
            _ => entries(key, node)?,
        };
        let mut json = Map::new();
        for entry in given {
            let field = fields.iter().find(|field| field.key == entry.key);
            let field = field.ok_or_else(|| unknown_key(entry, fields.iter().map(|field| field.key)))?;
            if !matches!(*entry.node.value, Value::Null)
                && json
                    .insert(field.api.to_owned(), self.value(field.key, &field.shape, &entry.node)?)
                    .is_some()
            {
                return Err(FileError::new(
                    entry.line,
                    format!("`{0}` and `{0}_file` cannot be combined", field.api),
                ));
            }
        }
        match fields.iter().find(|field| field.is_required && !json.contains_key(field.api)) {
            Some(field) => Err(FileError::new(node.line, format!("the key `{}` is missing", field.key))),
            None => Ok(json),
        }
    }

    fn value(&mut self, key: &str, shape: &Shape, node: &Node) -> Result<Json, FileError> {
        match (shape, &*node.value) {
            (Shape::List(item), Value::List(nodes)) => {
                nodes.iter().map(|node| self.value(key, item, node)).collect()
            }
            (Shape::List(item), _) => Ok(Json::Array(vec![self.value(key, item, node)?])),
            (Shape::Map(fields), _) => self.map(key, fields, node).map(Json::Object),
            (Shape::Pairs, _) => {
                let pair = |entry: &Entry| {
                    Ok((entry.key.clone(), Json::String(self.text(&entry.key, &entry.node)?)))
                };
                entries(key, node)?.iter().map(pair).collect::<Result<_, _>>().map(Json::Object)
            }
            (Shape::File | Shape::SecretFile, _) => {
                let path = self.text(key, node)?;
                let text = (self.load)(&path)
                    .and_then(|text| if matches!(shape, Shape::File) { Ok(text) } else { secret_line(&text) })
                    .map_err(|cause| FileError::new(node.line, format!("cannot read {path}: {cause}")))?;
                self.count(node.line, text.len()).map(|()| Json::String(text))
            }
            _ => {
                let text = self.text(key, node)?;
                if matches!(shape, Shape::ByteRate)
                    && let Some(why) = quantity::ambiguous_rate(&text)
                {
                    self.ambiguity.get_or_insert(FileError::new(node.line, format!("{key}: {why}")));
                }
                scalar(shape, text).map_err(|cause| FileError::new(node.line, format!("{key}: {cause}")))
            }
        }
    }

    /// The text with its variables. `$${` stands for `${`.
    fn text(&mut self, key: &str, node: &Node) -> Result<String, FileError> {
        let problem = |message: String| FileError::new(node.line, message);
        let Value::Text(text) = &*node.value else {
            return Err(problem(format!(
                "`{key}` must be a single value. If it has special characters, put it in quotes"
            )));
        };
        let (mut filled, mut rest) = (String::new(), text.as_str());
        while let Some((before, after)) = rest.split_once("${") {
            if let Some(before) = before.strip_suffix('$') {
                (filled, rest) = (filled + before + "${", after);
                continue;
            }
            let (name, after) = after
                .split_once('}')
                .ok_or_else(|| problem("`${` has no `}`. Write `$${` for these characters".to_owned()))?;
            let value = self.variables.get(name).cloned().flatten().ok_or_else(|| {
                problem(format!("the variable `{name}` has no value. Give it one, or write `$${{{name}}}` if this is not a variable"))
            })?;
            self.used.insert(name.to_owned());
            self.count(node.line, value.len())?;
            (filled, rest) = (filled + before + &value, after);
        }
        Ok(filled + rest)
    }

    fn count(&mut self, line: usize, bytes: usize) -> Result<(), FileError> {
        self.text_bytes += bytes;
        match self.text_bytes > TEXT_BYTES_MAX {
            true => Err(FileError::new(line, "the variables and files add more than 8 MiB of text")),
            false => Ok(()),
        }
    }
}

fn entries<'a>(key: &str, node: &'a Node) -> Result<&'a [Entry], FileError> {
    match &*node.value {
        Value::Map(entries) => Ok(entries),
        _ => Err(FileError::new(node.line, format!("`{key}` needs keys with values here"))),
    }
}

fn unknown_key<'a>(entry: &Entry, known: impl Iterator<Item = &'a str>) -> FileError {
    let (known, typed): (Vec<_>, _) = (known.collect(), entry.key.to_ascii_lowercase().replace('-', "_"));
    let shared = |key: &str| key.bytes().zip(typed.bytes()).take_while(|(a, b)| a == b).count();
    let advice = match known
        .iter()
        .filter(|key| shared(key) >= 3)
        .max_by_key(|key| (shared(key), usize::MAX - key.len()))
    {
        Some(key) => format!("Did you mean `{key}`?"),
        None => format!("The keys here are {}", known.join(", ")),
    };
    FileError::new(entry.line, format!("unknown key `{}`. {advice}", entry.key))
}
