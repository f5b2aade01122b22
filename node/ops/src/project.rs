//! The project of a request. Names are looked up in this project, new records belong to it, and lists show its
//! records. An id can name a record of any project, unless the caller is limited to one project. It also carries the
//! caller's limit to cells, so that lookups treat everything outside that limit as missing.

use std::sync::Arc;

use holm_api::Code;
use holm_model::access::{AccessRole, AccessToken, Grant};
use holm_model::cell::Cell;
use holm_model::cell_vm::CellVm;
use holm_model::project::DEFAULT;
use holm_model::reply::Kind;
use holm_model::scheduling::Requirement;
use holm_model::vm::Vm;
use holm_model::{ClusterId, State as Model, VmId};

use super::caller::Caller;
use super::failure::{Failure, Result};
use super::names::vm_name;

/// A project by name, which may not exist: [`Project::known`] looks it up.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Project {
    name: String,
    /// Whether the caller has access to no other project.
    is_only: bool,
    /// [`Caller::cells`] and [`Caller::other_cells`]. Empty for no limit.
    cells: Vec<Vec<Requirement>>,
    /// As [`Caller::grants`].
    grants: Arc<[Grant]>,
}

impl Default for Project {
    fn default() -> Self {
        Self { name: DEFAULT.to_owned(), is_only: false, cells: Vec::new(), grants: Arc::default() }
    }
}

impl Project {
    /// The field that a refusal about the project names.
    pub const FIELD: &str = "Holm-Project";

    /// The project that `caller` has named, or its default project. A caller that is limited to one project cannot name another.
    ///
    /// # Errors
    /// `forbidden`, when the caller has no access to the project.
    pub fn new(caller: &Caller, named: Option<String>) -> Result<Self> {
        let cells = [&caller.cells]
            .into_iter()
            .chain(&caller.other_cells)
            .filter(|it| !it.is_empty())
            .cloned()
            .collect();
        let grants = Arc::clone(&caller.grants);
        let Some(only) = &caller.project else {
            return Ok(Self {
                name: named.unwrap_or_else(|| DEFAULT.to_owned()),
                is_only: false,
                cells,
                grants,
            });
        };
        match named {
            Some(name) if name != *only => {
                let detail = format!(
                    "`{}` is limited to the project `{only}`, and cannot access `{name}`",
                    caller.name
                );
                Err(Failure::new(Code::Forbidden, detail).field(Self::FIELD).hint(format!(
                    "an administrator can create a token for that project: `holm access token create NAME \
                     --role ROLE --project {name}`"
                )))
            }
            _ => Ok(Self { name: only.clone(), is_only: true, cells, grants }),
        }
    }

    /// The same caller in the project of a record that it has access to.
    pub fn of_record(&self, owner: &str) -> Self {
        Self { name: owner.to_owned(), ..self.clone() }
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

    /// Whether the caller has access only to some cells, and not to the VMs and nodes of this cluster itself.
    pub fn has_cell_limit(&self) -> bool {
        !self.cells.is_empty()
    }

    /// Whether one of the caller's limits to cells mentions this label.
    pub fn is_limited_by(&self, label: &str) -> bool {
        self.cells.iter().chain(self.grants.iter().map(|it| &it.cells)).flatten().any(|it| it.key == label)
    }

    /// As [`Caller::covers`].
    pub fn covers(&self, state: &Model, cell: Option<ClusterId>) -> bool {
        self.cells.is_empty()
            || cell.is_some_and(|cell| self.cells.iter().any(|it| state.cell_is_within(cell, it)))
    }

    /// The cells that the caller has access to.
    pub fn cells<'a>(&self, state: &'a Model) -> impl Iterator<Item = &'a Cell> {
        state.cells.cells.values().filter(move |cell| self.covers(state, Some(cell.id)))
    }

    /// One of the caller's cells, by name or id.
    pub fn find_cell<'a>(&self, state: &'a Model, name: &str) -> Option<&'a Cell> {
        state.cells.find(name).filter(|cell| self.covers(state, Some(cell.id)))
    }

    pub fn sees_cell_vm(&self, state: &Model, vm: &CellVm) -> bool {
        (!self.is_only || vm.project() == self.name) && self.covers(state, vm.site())
    }

    /// Whether an administrator with the caller's limit to cells has all the rights of `token`.
    pub fn sees_token(&self, token: &AccessToken) -> bool {
        let own = |cells: &Vec<Requirement>| Grant {
            role: AccessRole::Administrator,
            project: None,
            cells: cells.clone(),
        };
        self.cells.is_empty() || self.cells.iter().any(|cells| own(cells).includes(&token.grant()))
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
            .field(Self::FIELD)
            .hint(format!(
                "to create it, run `holm project create {name}`. `holm project list` lists the projects"
            )))
    }

    /// A VM of the project by name, or of any project by id or by `PROJECT/NAME`.
    ///
    /// # Errors
    /// When there is no such VM, or no such project.
    pub fn find_vm<'a>(&self, state: &'a Model, name: &str) -> Result<&'a Vm> {
        let vm = self.visible(state.find_vm(self.known(state)?, name), |vm| &vm.project);
        vm.filter(|_| !self.has_cell_limit()).ok_or_else(|| Failure::not_found(Kind::Vm, name))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_unknown_project_is_refused_with_the_way_to_make_it() {
        let shop = Project::default().of_record("shop");
        let failure = shop.known(&Model::default()).unwrap_err();
        assert_eq!(failure.field.as_deref(), Some(Project::FIELD));
        assert!(failure.hint.is_some_and(|hint| hint.contains("holm project create shop")));
        assert_eq!(Project::default().known(&Model::default()).unwrap(), "default");
    }
}
