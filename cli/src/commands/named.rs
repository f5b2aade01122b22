//! Commands with several names look up all of them first: if one is mistyped, nothing changes. Later requests use the
//! ids that were found, because the names may belong to other records by then.

use holm_api::vm::split_cell;
use holm_api::{Code, Deleted, Problem};
use hyper::Method;
use serde::Deserialize;

use super::Context;
use crate::args::delete::{Delete, IfExists};
use crate::client::path;
use crate::error::Error;
use crate::output::{note, warn};

/// A record that a command names: its id, name and project.
#[derive(Debug, Deserialize)]
pub struct ResolvedName {
    pub id: String,
    pub name: String,
    /// None for records that belong to no project.
    #[serde(default)]
    pub project: Option<String>,
    /// The snapshots of a VM, which end with it.
    #[serde(default)]
    pub snapshots: Vec<String>,
    /// The cell in which a VM of a top runs.
    #[serde(default)]
    pub cell: Option<String>,
    #[serde(default)]
    pub name_with_cell: Option<String>,
    /// The collection that has the record, if it is an image without a file or a network without a subnet.
    #[serde(skip)]
    pub incomplete_in: Option<&'static str>,
}

impl ResolvedName {
    /// Whether the record belongs to `project`, or was typed by its id or with its project. A name also finds records that project
    /// `default` shares with all, but a command changes them only by their id.
    fn is_of(&self, project: &str, typed: &str) -> bool {
        split_cell(typed).0 == self.id
            || typed.contains('/')
            || self.project.as_deref().is_none_or(|of| of == project)
    }

    fn of_another_project(&self, project: &str) -> Problem {
        let of = self.project.as_deref().unwrap_or_default();
        Problem {
            kind: format!("urn:holm:problem:{}", Code::NotFound),
            title: Code::NotFound.title().to_owned(),
            status: Code::NotFound.status(),
            code: Code::NotFound,
            detail: format!("`{}` belongs to project `{of}`, not to `{project}`", self.name),
            field: None,
            request_id: String::new(),
            message_code: None,
            message_args: None,
            hint: Some(format!("use `--project {of}`")),
            quota: None,
            field_error: None,
            next_actions: Vec::new(),
        }
    }
}

impl IfExists {
    /// Whether `error` only means that somebody else was faster.
    pub fn ignores(self, error: &Error) -> bool {
        self.if_exists && matches!(error, Error::Problem(problem) if problem.code == Code::NotFound)
    }
}

/// Finds a record in `collection`, or among the incomplete records of its kind.
async fn find(cx: &Context, collection: &str, name: &str) -> Result<ResolvedName, Error> {
    let found = cx.client.get(&path::of(collection, name, "")?).await;
    let other = match collection {
        "images" => "queued-images",
        "networks" => "empty-networks",
        _ => return found,
    };
    if !matches!(&found, Err(Error::Problem(problem)) if problem.code == Code::NotFound) {
        return found;
    }
    match cx.client.get(&path::of(other, name, "")?).await {
        Ok(record) => Ok(ResolvedName { incomplete_in: Some(other), ..record }),
        // Earlier releases refuse this path.
        Err(Error::Problem(_)) => found,
        Err(error) => Err(error),
    }
}

/// The records of `collection` with these names or ids, each once.
///
/// # Errors
/// When one of them does not exist: then the error ends with `consequence`, such as "no VMs were deleted".
pub async fn all(
    cx: &Context,
    collection: &str,
    names: &[String],
    missing: IfExists,
    consequence: &str,
) -> Result<Vec<ResolvedName>, Error> {
    let mut found: Vec<ResolvedName> = Vec::with_capacity(names.len());
    let mut unknown: Vec<Problem> = Vec::new();
    for name in names {
        match find(cx, collection, name).await {
            Ok(record) if !record.is_of(&cx.project, name) => {
                unknown.push(record.of_another_project(&cx.project));
            }
            Ok(record) if found.iter().any(|other| other.id == record.id) => {}
            Ok(record) => found.push(record),
            Err(Error::Problem(problem)) if problem.code == Code::NotFound => unknown.push(*problem),
            Err(Error::Unreachable { detail, .. }) => {
                let hint = Some(format!("{consequence}. Run `holm check` to see which nodes are down"));
                return Err(Error::Unreachable { detail, hint });
            }
            Err(error) => return Err(error),
        }
    }
    if missing.if_exists {
        unknown.iter().for_each(|problem| note(&problem.detail));
        return Ok(found);
    }
    let detail = unknown.iter().map(|problem| problem.detail.as_str()).collect::<Vec<_>>().join(", ");
    match unknown.into_iter().next() {
        None => Ok(found),
        // With a single name it is plain that nothing was done.
        Some(problem) if names.len() == 1 => Err(Error::Problem(Box::new(problem))),
        Some(problem) => Err(Error::Problem(Box::new(Problem {
            detail: format!("{detail}, so {consequence}"),
            ..problem
        }))),
    }
}

/// Deletes records of `collection`, which people call `noun`. A refusal does not stop the other deletions: each error is
/// printed, the last one at the end.
pub async fn delete(cx: &Context, collection: &str, noun: &str, typed: &Delete) -> Result<(), Error> {
    let mut refused: Option<Error> = None;
    for found in all(cx, collection, &typed.names, typed.missing, "no records were deleted").await? {
        let target = path::of(found.incomplete_in.unwrap_or(collection), &found.id, "")?;
        let look = format!("holm {noun} show {}", found.name);
        match cx.client.write::<Deleted>(Method::DELETE, &target, &(), &look).await {
            Ok(deleted) => {
                cx.output.done(&deleted, &format!("{noun} {} deleted", found.name))?;
                warn(&deleted.warnings);
            }
            Err(error) if typed.missing.ignores(&error) => {}
            Err(error) => {
                if let Some(earlier) = refused.replace(error) {
                    earlier.print(cx.output.format);
                }
            }
        }
    }
    refused.map_or(Ok(()), Err)
}

#[cfg(test)]
#[path = "named_tests.rs"]
mod tests;
