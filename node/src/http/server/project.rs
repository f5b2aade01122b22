//! The project that a request is about: the header `Holm-Project`, or `default`. Names are looked up in this project,
//! new records belong to it, and lists show its records. Ids name records of any project, unless the caller sees one
//! project only: then that is the project of the request, and there are no others.

use axum::extract::FromRequestParts;
use axum::http::HeaderMap;
use axum::http::request::Parts;
use holm_api::{Code, header as holm};
use holm_model::project::DEFAULT;
use holm_model::reply::Kind;
use holm_model::vm::Vm;
use holm_model::{State as Model, VmId, limits};

use super::caller::Caller;
use super::names::vm_name;
use super::problem::{Failure, Result};

const HEADER: &str = "Holm-Project";

/// A project by name, which may not exist: [`Project::known`] looks it up.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Project {
    name: String,
    /// Whether the caller has access to no other project.
    is_only: bool,
}

impl Default for Project {
    fn default() -> Self {
        Self { name: DEFAULT.to_owned(), is_only: false }
    }
}

impl Project {
    /// Reads the header `Holm-Project`. A caller of one project can choose no other.
    ///
    /// # Errors
    /// When the header holds no valid name of a project, or the caller has no access to the project.
    pub fn of(headers: &HeaderMap, caller: &Caller) -> Result<Self> {
        let named = Self::named(headers)?;
        let Some(only) = &caller.project else {
            return Ok(named.map_or_else(Self::default, |name| Self { name, is_only: false }));
        };
        match named {
            Some(name) if name != *only => {
                let detail = format!("`{}` sees the project `{only}` only, not `{name}`", caller.name);
                Err(Failure::new(Code::Forbidden, detail).field(HEADER).hint(format!(
                    "an administrator makes another token: `holm access token create NAME --role ROLE --project {name}`"
                )))
            }
            _ => Ok(Self { name: only.clone(), is_only: true }),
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
            Err(reason) => bad(format!("{reason}; it takes the name of a project")),
        }
    }

    /// The same caller in the project of a record that it has access to.
    pub fn of_record(&self, owner: &str) -> Self {
        Self { name: owner.to_owned(), is_only: self.is_only }
    }

    pub fn name(&self) -> &str {
        &self.name
    }

    /// Whether the caller has access to no other project.
    pub fn is_only(&self) -> bool {
        self.is_only
    }

    /// Drops a record that was found by its id, if the caller has no access to its project.
    pub fn visible<T>(&self, found: Option<T>, owner: impl Fn(&T) -> &str) -> Option<T> {
        found.filter(|record| !self.is_only || owner(record) == self.name)
    }

    /// The name of any VM for the caller. A caller of one project learns only the ids of VMs of others.
    pub fn vm_name(&self, state: &Model, id: VmId) -> String {
        let found = self.visible(state.vms.get(&id), |vm| &vm.project);
        found.map_or_else(|| id.to_string(), |_| vm_name(state, id))
    }

    /// The project's name, if the project exists in `state`.
    ///
    /// # Errors
    /// Names the header, and the command that makes the project.
    pub fn known(&self, state: &Model) -> Result<&str> {
        let name = &self.name;
        if state.has_project(name) {
            return Ok(name);
        }
        Err(Failure::new(Code::InvalidHeader, format!("there is no project `{name}`"))
            .field(HEADER)
            .hint(format!("`holm project create {name}` makes it; `holm project list` lists the projects")))
    }

    /// A VM of the project by name, or of any project by id.
    ///
    /// # Errors
    /// When there is no such VM, or no such project.
    pub fn find_vm<'a>(&self, state: &'a Model, name: &str) -> Result<&'a Vm> {
        let vm = self.visible(state.find_vm(self.known(state)?, name), |vm| &vm.project);
        vm.ok_or_else(|| Failure::not_found(Kind::Vm, name))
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
        let headers = values.iter().map(|value| (name.clone(), value.parse().unwrap())).collect();
        match Project::of(&headers, &caller) {
            Ok(project) => Ok(project.name),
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

    #[test]
    fn an_unknown_project_is_refused_with_the_way_to_make_it() {
        let shop = Project { name: "shop".to_owned(), is_only: false };
        let failure = shop.known(&Model::default()).unwrap_err();
        assert_eq!(failure.field.as_deref(), Some(HEADER));
        assert!(failure.hint.is_some_and(|hint| hint.contains("holm project create shop")));
        assert_eq!(Project::default().known(&Model::default()).unwrap(), "default");
    }
}
