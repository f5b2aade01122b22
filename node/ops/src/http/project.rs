//! Reads the request's [`Project`] from the header `Holm-Project`.

use axum::extract::{FromRequestParts, Request};
use axum::http::request::Parts;
use axum::http::{HeaderMap, HeaderValue};
use holm_api::{Code, header as holm};
use holm_model::limits;

use crate::{Caller, Failure, Project, Result};

const HEADER: &str = Project::FIELD;

impl Project {
    /// Reads the header `Holm-Project`.
    ///
    /// # Errors
    /// When the header is not a valid project name, or the caller has no access to the project.
    pub fn of(headers: &HeaderMap, caller: &Caller) -> Result<Self> {
        Self::new(caller, named(headers)?)
    }
}

/// Makes `PROJECT` the project of a request about the VM `PROJECT/NAME`, so that its other names are looked up there too. A caller
/// that is limited to one project keeps it.
pub fn take_project_from_path(request: &mut Request) {
    let Some(rest) = request.uri().path().strip_prefix("/v1/vms/") else { return };
    let name = rest.split('/').next().unwrap_or_default();
    let project = name.split_once("%2F").or_else(|| name.split_once("%2f")).map(|(project, _)| project);
    let project = project.filter(|project| limits::name(HEADER, project).is_ok());
    if let Some(Ok(project)) = project.map(HeaderValue::from_str)
        && Caller::of(request.extensions()).is_ok_and(|caller| caller.project.is_none())
    {
        request.headers_mut().insert(holm::PROJECT, project);
    }
}

fn named(headers: &HeaderMap) -> Result<Option<String>> {
    let bad = |why: String| Err(Failure::new(Code::InvalidHeader, why).field(HEADER));
    let mut given = headers.get_all(holm::PROJECT).iter();
    let (Some(value), None) = (given.next(), given.next()) else {
        return match headers.contains_key(holm::PROJECT) {
            true => bad(format!("`{HEADER}` is given more than once")),
            false => Ok(None),
        };
    };
    let Ok(name) = value.to_str() else { return bad(format!("`{HEADER}` is not text")) };
    match limits::name(HEADER, name) {
        Ok(()) => Ok(Some(name.to_owned())),
        Err(reason) => Err(Failure { code: Code::InvalidHeader, ..reason.into() }),
    }
}

impl<S: Send + Sync> FromRequestParts<S> for Project {
    type Rejection = Failure;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self> {
        Self::of(&parts.headers, &Caller::of(&parts.extensions)?)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn of(values: &[&str]) -> std::result::Result<String, (Code, Option<String>)> {
        asked_by(Caller::root(), values)
    }

    fn asked_by(caller: Caller, values: &[&str]) -> std::result::Result<String, (Code, Option<String>)> {
        let name = holm::PROJECT.parse::<axum::http::HeaderName>().unwrap();
        let headers =
            values.iter().map(|value| (name.clone(), value.as_bytes().try_into().unwrap())).collect();
        match Project::of(&headers, &caller) {
            Ok(project) => Ok(project.name().to_owned()),
            Err(failure) => Err((failure.code, failure.field)),
        }
    }

    #[test]
    fn a_request_is_about_default_unless_it_names_one_project() {
        let refused = Err((Code::InvalidHeader, Some(HEADER.to_owned())));
        assert_eq!(of(&[]), Ok("default".to_owned()));
        assert_eq!(of(&["shop"]), Ok("shop".to_owned()));
        for bad in [&["shop", "ship"][..], &[""], &["a b"], &["7"], &["x/y"], &["\u{e9}"]] {
            assert_eq!(of(bad), refused, "{bad:?}");
        }
        let long = "a".repeat(64);
        assert_eq!(of(&[&long]), refused);
    }

    #[test]
    fn a_caller_of_one_project_chooses_no_other() {
        let till = || Caller { project: Some("shop".to_owned()), ..Caller::root() };
        assert_eq!(asked_by(till(), &[]), Ok("shop".to_owned()));
        assert_eq!(asked_by(till(), &["shop"]), Ok("shop".to_owned()));
        let refused = Err((Code::Forbidden, Some(HEADER.to_owned())));
        assert_eq!(asked_by(till(), &["default"]), refused);
    }
}
