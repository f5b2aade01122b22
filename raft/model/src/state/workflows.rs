//! The running workflows and the latest finished ones, by the revision that began them.

use serde::{Deserialize, Serialize};

use crate::records::workflow::{Adoption, CellAdoption, Task, Workflow};
use crate::state::table::Table;
use crate::values::id::Revision;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Workflows {
    pub running: Table<Revision, Workflow>,
    pub finished: Table<Revision, Workflow>,
}

impl Workflows {
    pub fn all(&self) -> impl Iterator<Item = &Workflow> {
        self.running.values().chain(self.finished.values())
    }

    /// The running adoptions.
    pub fn adoptions(&self) -> Vec<(&Workflow, &Adoption)> {
        self.running.values().filter_map(|it| Some((it, it.adoption.as_deref()?))).collect()
    }

    /// The running adoptions of a top.
    pub fn cell_adoptions(&self) -> impl Iterator<Item = (&Workflow, &CellAdoption)> {
        self.running.values().filter_map(|it| Some((it, it.cell_adoption.as_deref()?)))
    }

    /// The workflow that the entry with this revision began, or that it continued by requesting `task` again.
    pub fn of_entry(&self, revision: Revision, task: Option<Task>) -> Option<&Workflow> {
        self.running.get(&revision).or_else(|| self.finished.get(&revision)).or_else(|| {
            let task = task.filter(|task| task.is_repeatable())?;
            self.all().find(|it| it.task == task && (it.began..=it.revision).contains(&revision))
        })
    }
}
