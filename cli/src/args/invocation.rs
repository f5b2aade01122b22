//! The arguments of the command that is running, so that an error can name an option instead of a REST field.
//!
//! A field belongs to the argument with the same id or long name, apart from a unit such as `_s`. [`RENAMED`] lists the
//! exceptions.

use std::path::Path;
use std::sync::OnceLock;

use clap::parser::ValueSource;
use clap::{Arg, ArgMatches, Command};

/// The command or its first words, a field of its requests, and the id of an argument that sets the field.
const RENAMED: &[(&str, &str, &str)] = &[
    ("", "Holm-Project", "project"),
    ("", "allocation_ratio", "ratio"),
    ("", "inventory", "class"),
    ("", "stop_timeout_s", "timeout"),
    ("aggregate", "add_nodes", "nodes"),
    ("aggregate", "metadata", "properties"),
    ("aggregate", "metadata.availability_zone", "zone"),
    ("aggregate", "metadata.availability_zone", "properties"),
    ("aggregate", "remove_nodes", "nodes"),
    ("alert", "url", "url_file"),
    ("cell label", "labels", "changes"),
    ("backup schedule", "check_bytes", "check_read"),
    ("backup schedule", "project", "only_project"),
    ("group", "max_server_per_host", "max_per_host"),
    ("image import", "body", "source"),
    ("image import", "file_name", "source"),
    ("network explain", "port", "to"),
    ("node label", "labels", "changes"),
    ("node adopt", "replaces", "replace"),
    ("node adopt", "image", "release"),
    ("node replace", "replaces", "node"),
    ("node taint", "taints", "changes"),
    ("node trait", "traits", "changes"),
    ("project delete", "project", "names"),
    ("quota show", "project", "shown"),
    ("scheduler set", "filters", "enable"),
    ("scheduler set", "filters", "disable"),
    ("security-group allow", "add_rules", "from"),
    ("security-group allow", "add_rules", "to"),
    ("security-group allow", "remote_group", "from"),
    ("security-group allow", "remote_group", "to"),
    ("security-group allow", "remote_subnet", "from"),
    ("security-group allow", "remote_subnet", "to"),
    ("vm", "limits", "disk_bandwidth"),
    ("vm", "limits", "disk_iops"),
    ("vm", "limits", "nested"),
    ("vm create", "password_hash", "password"),
    ("vm create", "networks", "names"),
    ("vm create", "node_selector", "selectors"),
    ("vm interface", "networks", "network"),
    ("vm port-forward", "port", "ports"),
    ("vm set", "add_tags", "tags"),
    ("vm set", "add_usb", "usb"),
    ("vm set", "networks", "names"),
    ("vm set", "publish", "publish_add"),
    ("vm set", "remove_tags", "untag"),
];

/// Fields whose members have their own options. The members of other fields are keys that the user chose.
const NESTED: [&str; 2] = ["networks", "inventory"];
const PATH_WORDS: [&str; 5] = ["BACKUP", "FILE", "DIR", "PLACE", "URL"];
const UNIT_SUFFIXES: [&str; 5] = ["_bytes_per_s", "_s", "_ms", "_mib", "_gib"];

static CURRENT: OnceLock<Invocation> = OnceLock::new();

/// A command with the arguments that it accepts.
#[derive(Default)]
pub struct Invocation {
    /// For example, `vm create`.
    command: String,
    arguments: Vec<Argument>,
}

/// An option or a positional argument.
pub struct Argument {
    id: String,
    long: Option<String>,
    /// `--ttl` or `<NAME>`. An option has the alias that the user typed.
    pub name: String,
    is_typed: bool,
    takes_path: bool,
    /// The values on the command line.
    values: Vec<String>,
}

impl Argument {
    pub fn is_option(&self) -> bool {
        self.long.is_some()
    }
}

impl Invocation {
    /// Describes the subcommand that `matches` selects. `command` must have parsed the command line `words`.
    pub fn new(mut command: &Command, mut matches: &ArgMatches, words: &[String]) -> Self {
        let mut path = Vec::new();
        while let Some((name, below)) = matches.subcommand()
            && let Some(subcommand) = command.find_subcommand(name)
        {
            path.push(name);
            (command, matches) = (subcommand, below);
        }
        let mut invocation = Self { command: path.join(" "), ..Self::default() };
        for arg in command.get_arguments() {
            let id = arg.get_id().as_str();
            let values = matches.try_get_raw(id).ok().flatten();
            let is_typed = values.is_some() && matches.value_source(id) == Some(ValueSource::CommandLine);
            let values = values.filter(|_| is_typed).into_iter().flatten();
            let values = values.map(|value| value.to_string_lossy().into_owned()).collect();
            let name = match arg.get_long() {
                Some(long) => {
                    let aliases = arg.get_all_aliases().unwrap_or_default();
                    let mut aliases = aliases.iter().map(|alias| format!("--{alias}"));
                    let typed =
                        aliases.find(|alias| words.iter().any(|word| word.split('=').next() == Some(alias)));
                    typed.unwrap_or_else(|| format!("--{long}"))
                }
                None => {
                    let value_name = arg.get_value_names().and_then(<[_]>::first);
                    format!("<{}>", value_name.map_or_else(|| id.to_uppercase(), ToString::to_string))
                }
            };
            let long = arg.get_long().map(|long| long.replace('-', "_"));
            let takes_path = takes_path(arg);
            invocation.arguments.push(Argument {
                id: id.to_owned(),
                long,
                name,
                is_typed,
                takes_path,
                values,
            });
        }
        invocation
    }

    /// Records that the argument `id` gets its value from `variable`, unless the user typed it.
    pub fn with_variable(mut self, id: &str, variable: &str) -> Self {
        if let Some(argument) =
            self.arguments.iter_mut().find(|argument| argument.id == id && !argument.is_typed)
        {
            variable.clone_into(&mut argument.name);
        }
        self
    }

    /// Makes this the invocation of the process.
    pub fn install(self) {
        let _ = CURRENT.set(self);
    }

    /// The invocation of the process. It has no arguments until the command line is parsed.
    pub fn current() -> &'static Self {
        static NONE: Invocation = Invocation { command: String::new(), arguments: Vec::new() };
        CURRENT.get().unwrap_or(&NONE)
    }

    /// The words of the command without its arguments, such as `vm create`.
    pub fn command(&self) -> &str {
        &self.command
    }

    /// Whether `word` is a value on the command line, such as the name of a VM.
    pub fn has_value(&self, word: &str) -> bool {
        self.arguments.iter().flat_map(|argument| &argument.values).any(|value| value == word)
    }

    /// The argument whose value is `path` or the closest directory above it. Only arguments that take a path count, because a
    /// name such as that of a VM can equal a relative path.
    pub fn argument_with_path(&self, path: &Path) -> Option<&Argument> {
        let path = std::path::absolute(path).ok()?;
        let depth = |value: &String| {
            let value = std::path::absolute(value).ok().filter(|value| path.starts_with(value))?;
            Some(value.components().count())
        };
        let arguments = self.arguments.iter().filter(|argument| argument.takes_path);
        let depths = arguments
            .filter_map(|argument| Some((argument.values.iter().filter_map(depth).max()?, argument)));
        depths.max_by_key(|(depth, _)| *depth).map(|(_, closest)| closest)
    }

    /// `path` after the option that gave it, as in `--ssh-key id.pub`.
    pub fn show_path(&self, path: &Path) -> String {
        match self.argument_with_path(path).filter(|argument| argument.is_option()) {
            Some(option) => format!("{} {}", option.name, path.display()),
            None => path.display().to_string(),
        }
    }

    /// The argument that sets `field`, which can be nested, such as `networks[0].ip`.
    pub fn argument(&self, field: &str) -> Option<&Argument> {
        let root = field.split(['.', '[']).next().unwrap_or(field);
        let member = field.rsplit_once('.').filter(|_| NESTED.contains(&root)).map(|(_, member)| member);
        [Some(field), member, Some(root)].into_iter().flatten().find_map(|field| self.named(field))
    }

    /// If several arguments set `field`, prefers one that the user typed.
    fn named(&self, field: &str) -> Option<&Argument> {
        let stem = UNIT_SUFFIXES.iter().find_map(|suffix| field.strip_suffix(suffix)).unwrap_or(field);
        let sets_field = |argument: &&Argument| {
            let is_renamed = |(command, renamed, id): &(&str, &str, &str)| {
                self.command.starts_with(command) && *renamed == field && *id == argument.id
            };
            let mut names = std::iter::once(&argument.id).chain(&argument.long);
            names.any(|name| name == field || name == stem) || RENAMED.iter().any(is_renamed)
        };
        self.arguments.iter().filter(sets_field).min_by_key(|argument| !argument.is_typed)
    }
}

/// Uses the name of the value, because arguments that accept a path or a URL have the type `String`.
fn takes_path(arg: &Arg) -> bool {
    let mut names = arg.get_value_names().into_iter().flatten();
    names.any(|name| PATH_WORDS.iter().any(|word| name.contains(word)))
}

#[cfg(test)]
#[path = "invocation_tests.rs"]
pub mod tests;
