//! All failures of commands, with their exit codes and messages for the operator: the fault, the option, the request id,
//! and the next step. Printed once, at the edge, by [`Error::print`].

mod problem;

use std::io::{self, Write};
use std::path::PathBuf;

use holm_api::{Code, Problem};
use serde::Serialize;

use crate::args::Format;
use crate::args::invocation::Invocation;
use crate::secrets;

/// Why a command did not do what the user asked.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The cluster refused the request, and said why.
    #[error("{}", problem::detail(.0, Invocation::current()))]
    Problem(Box<Problem>),
    /// The cluster did what it could, but the outcome is bad: a VM in ERROR, a failed check.
    #[error("{detail}")]
    Failed { detail: String, hint: Option<String> },
    /// The command line contradicts itself or has an impossible value.
    #[error("{detail}")]
    Usage { detail: String, hint: Option<String> },
    /// No node answered; nothing was changed.
    #[error("{detail}")]
    Unreachable { detail: String, hint: Option<String> },
    /// The change may or may not have happened, or may still happen.
    #[error("{detail}")]
    OutcomeUnknown { detail: String, hint: Option<String> },
    /// A local file or directory could not be used.
    #[error("cannot {what} {}: {source}", path.display())]
    File {
        what: &'static str,
        path: PathBuf,
        #[source]
        source: io::Error,
    },
    /// The command's own output could not be written.
    #[error("cannot write the output: {0}")]
    Output(#[from] io::Error),
}

/// A failure as printed with `-o json`: the API's problem, with further codes for failures of the command itself.
#[derive(Serialize)]
struct Report<'a> {
    #[serde(rename = "type")]
    kind: String,
    title: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    status: Option<u16>,
    code: &'a str,
    detail: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    field: Option<&'a str>,
    /// The option or argument that sets `field`, or that names the unusable file.
    #[serde(skip_serializing_if = "Option::is_none")]
    option: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    request_id: Option<&'a str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    hint: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    quota: Option<&'a holm_api::QuotaExceeded>,
    exit_code: u8,
}

impl From<holm_store::Error> for Error {
    fn from(error: holm_store::Error) -> Self {
        let must_exist = "the backup directory must already exist. Give its path, such as /mnt/backup to save a VM or \
                          /mnt/backup/web to restore VM `web`, and check that its disk is mounted";
        let shown = |path| Invocation::current().show_path(path);
        match &error {
            holm_store::Error::Settings { detail, hint } => Self::usage(detail, *hint),
            holm_store::Error::NotDirectory(path) => {
                Self::usage(format!("{} is not a directory", shown(path)), must_exist)
            }
            holm_store::Error::Unusable { path, cause } => {
                Self::usage(format!("cannot use {}: {cause}", shown(path)), must_exist)
            }
            holm_store::Error::Unmounted { command, .. } => Self::Failed {
                detail: error.to_string(),
                hint: Some(format!(
                    "mount it with `{command}`, or add --allow-unmounted to write there anyway"
                )),
            },
        }
    }
}

impl From<holm_store::download::Error> for Error {
    fn from(error: holm_store::download::Error) -> Self {
        Self::Failed { detail: error.detail, hint: Some(error.hint) }
    }
}

impl Error {
    /// A failure without a hint.
    pub fn failed(detail: impl Into<String>) -> Self {
        Self::Failed { detail: detail.into(), hint: None }
    }

    /// A usage error with a hint.
    pub fn usage(detail: impl Into<String>, hint: impl Into<String>) -> Self {
        Self::Usage { detail: detail.into(), hint: Some(hint.into()) }
    }

    /// The `map_err` of file operations.
    pub fn file(what: &'static str, path: impl Into<PathBuf>) -> impl FnOnce(io::Error) -> Self {
        let path = path.into();
        move |source| Self::File { what, path, source }
    }

    /// The same failure, whose text begins with what failed.
    pub fn about(mut self, what: &str) -> Self {
        match &mut self {
            Self::Problem(problem) => {
                problem.detail = format!("{what}: {}", problem::detail(problem, Invocation::current()));
                problem.field_error = None;
            }
            Self::Failed { detail, .. }
            | Self::Usage { detail, .. }
            | Self::Unreachable { detail, .. }
            | Self::OutcomeUnknown { detail, .. } => *detail = format!("{what}: {detail}"),
            // These name a file of this machine.
            Self::File { .. } | Self::Output(_) => {}
        }
        self
    }

    /// Whether the cluster refused because of the present state of a record.
    pub fn is_wrong_state(&self) -> bool {
        matches!(self, Self::Problem(problem) if problem.code == Code::WrongState)
    }

    /// The process' exit code.
    pub fn exit_code(&self) -> u8 {
        match self {
            // The reader of our output has closed it, as in `holm vm list | head -1`: that is no failure.
            Self::Output(error) if error.kind() == io::ErrorKind::BrokenPipe => 0,
            Self::Problem(problem) if problem.status >= 500 && problem.code != Code::StorageFull => 3,
            Self::Problem(_) | Self::Failed { .. } | Self::File { .. } | Self::Output(_) => 1,
            Self::Usage { .. } => 2,
            Self::Unreachable { .. } | Self::OutcomeUnknown { .. } => 3,
        }
    }

    /// Prints the error for the operator, on stderr.
    pub fn print(&self, format: Format) {
        let text = crate::in_cell::advice(&self.render(format));
        // If stderr is closed, nobody can read the error.
        let _ = io::stderr().write_all(secrets::hide_passwords(&text).as_bytes());
    }

    fn render(&self, format: Format) -> String {
        if self.exit_code() == 0 {
            return String::new();
        }
        let report = self.report();
        if format == Format::Json {
            return serde_json::to_string_pretty(&report).expect("strings and numbers are JSON") + "\n";
        }
        let mut text = format!("error: {}\n", report.detail);
        let option =
            report.option.filter(|option| !option.starts_with('<') && !report.detail.contains(option));
        let rows = [("option", option), ("hint", report.hint.as_deref()), ("request", report.request_id)];
        for (label, value) in rows {
            if let Some(value) = value {
                text += &format!("  {label}: {value}\n");
            }
        }
        text
    }

    fn report(&self) -> Report<'_> {
        let own = |code: &'static str, title: &'static str, hint: Option<String>| Report {
            kind: format!("urn:holm:problem:{code}"),
            title,
            status: None,
            code,
            detail: self.to_string(),
            field: None,
            option: None,
            request_id: None,
            hint,
            quota: None,
            exit_code: self.exit_code(),
        };
        match self {
            Self::Problem(problem) => Report {
                kind: problem.kind.clone(),
                title: &problem.title,
                status: Some(problem.status),
                code: problem.code.as_str(),
                detail: self.to_string(),
                field: problem.field.as_deref(),
                option: problem
                    .field
                    .as_deref()
                    .and_then(|field| Some(Invocation::current().argument(field)?.name.as_str())),
                request_id: Some(problem.request_id.as_str()).filter(|id| !id.is_empty()),
                hint: problem::hint(problem, Invocation::current()),
                quota: problem.quota.as_ref(),
                exit_code: self.exit_code(),
            },
            Self::Failed { hint, .. } => own("failed", "Failed", hint.clone()),
            Self::Usage { hint, .. } => own("usage", "Wrong usage", hint.clone()),
            Self::Unreachable { hint, .. } => own("unreachable", "No node is reachable", hint.clone()),
            Self::OutcomeUnknown { hint, .. } => {
                own("outcome_unknown", "The outcome is not known", hint.clone())
            }
            Self::File { what, path, source } => {
                // The hints are about a path that the user chose, which a program's path never is.
                let is_program = matches!(*what, "run" | "find");
                let argument = Invocation::current().argument_with_path(path).filter(|_| !is_program);
                let hint = argument.and(file_hint(source)).map(str::to_owned);
                let option = argument.map(|argument| argument.name.as_str());
                Report { option, ..own("file", "A file cannot be used", hint) }
            }
            Self::Output(_) => own("output", "The output cannot be written", None),
        }
    }
}

/// The next step after a failure to use a path that the user gave.
pub fn file_hint(error: &io::Error) -> Option<&'static str> {
    Some(match error.kind() {
        io::ErrorKind::NotFound => "check the spelling of the path, and that its disk is mounted",
        io::ErrorKind::PermissionDenied => {
            "run the command as a user who may use this path, or choose another path"
        }
        io::ErrorKind::IsADirectory => "give the path of a file, not of a directory",
        io::ErrorKind::NotADirectory => "a part of this path is a file, not a directory. Check the path",
        io::ErrorKind::AlreadyExists => "a file already has this name. Choose another path",
        io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded => {
            "free some space on that disk, or choose another path"
        }
        io::ErrorKind::ReadOnlyFilesystem => "mount that disk for writing, or choose another path",
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn name_taken() -> Error {
        Error::Problem(Box::new(Problem {
            kind: "urn:holm:problem:name_taken".into(),
            title: Code::NameTaken.title().into(),
            status: 409,
            code: Code::NameTaken,
            detail: "the VM name `web` is taken".into(),
            field: Some("name".into()),
            request_id: "r-17".into(),
            message_code: None,
            message_args: None,
            field_error: None,
            next_actions: Vec::new(),
            quota: None,
            hint: Some("choose another name, or delete the VM".into()),
        }))
    }

    #[test]
    fn a_refusal_is_printed_with_hint_and_request() {
        insta::assert_snapshot!(name_taken().render(Format::Table), @r"
        error: the VM name `web` is taken
          hint: choose another name, or delete the VM
          request: r-17
        ");
    }

    #[test]
    fn with_json_a_refusal_is_a_problem() {
        insta::assert_snapshot!(name_taken().render(Format::Json));
    }

    #[test]
    fn each_kind_of_error_has_its_exit_code() {
        let unknown = Error::OutcomeUnknown { detail: String::new(), hint: None };
        let unreachable = Error::Unreachable { detail: String::new(), hint: None };
        let pipe = Error::Output(io::Error::from(io::ErrorKind::BrokenPipe));
        let full = Error::Output(io::Error::from(io::ErrorKind::StorageFull));
        let codes = [name_taken(), Error::usage("", ""), unreachable, unknown, pipe, full];
        assert_eq!(codes.map(|error| error.exit_code()), [1, 2, 3, 3, 0, 1]);
    }

    #[test]
    fn a_path_that_the_user_did_not_type_gets_no_advice_about_spelling() {
        let error = Error::file("read", "/etc/holm/contexts")(io::ErrorKind::NotFound.into());
        assert_eq!(error.report().hint, None);
    }

    #[test]
    fn a_closed_output_pipe_is_not_an_error() {
        let error = Error::Output(io::Error::from(io::ErrorKind::BrokenPipe));
        assert_eq!(error.render(Format::Table), "");
    }
}
