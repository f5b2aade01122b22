//! Finds the name, the project and the cell of an object that a request concerns.

use holm_model::cell_vm::CellVm;
use holm_model::cells::FoundInCells;
use holm_model::trash::Source;
use holm_model::{ClusterId, Event, Kind, OperationId, SecurityGroupId, SnapshotId, State, TrashId, VmId};

pub(super) struct Object {
    pub kind: Kind,
    pub name: String,
    pub project: Option<String>,
    pub cell: Option<ClusterId>,
    /// The VM that the object is or belongs to.
    pub vm: Option<VmId>,
}

impl Object {
    fn new(kind: Kind, name: &str, project: &str) -> Self {
        let project = (!project.is_empty()).then(|| project.to_owned());
        Self { kind, name: name.to_owned(), project, cell: None, vm: None }
    }

    pub fn of_cell_vm(vm: &CellVm) -> Self {
        Self { cell: vm.site(), vm: Some(vm.id), ..Self::new(Kind::Vm, vm.name(), vm.project()) }
    }

    /// Looks up a name or id from a path. Only their events identify the objects of other kinds.
    pub fn find(state: &State, project: &str, kind: &str, name: &str) -> Option<Self> {
        match kind {
            "VM" => match (state.find_vm(project, name), state.cells.find_vm(project, name)) {
                (Some(vm), _) => Some(Self { vm: Some(vm.id), ..Self::new(Kind::Vm, &vm.name, &vm.project) }),
                (None, FoundInCells::One(vm)) => Some(Self::of_cell_vm(vm)),
                (None, _) => None,
            },
            "image" => {
                state.find_usable_image(project, name).map(|it| Self::new(Kind::Image, &it.name, &it.project))
            }
            "volume" => {
                state.find_volume(project, name).map(|it| Self::new(Kind::Volume, &it.name, &it.project))
            }
            "network" => {
                state.find_network(project, name).map(|it| Self::new(Kind::Network, &it.name, &it.project))
            }
            "node" => state.find_node(name).map(|it| Self::new(Kind::Node, &it.name, "")),
            "cell" => state
                .cells
                .find(name)
                .map(|it| Self { cell: Some(it.id), ..Self::new(Kind::Cell, &it.name, "") }),
            "project" => state.projects.contains_key(name).then(|| Self::new(Kind::Project, name, name)),
            "snapshot" => {
                let snapshot = state.snapshots.get(&name.parse::<SnapshotId>().ok()?)?;
                Some(Self::new(Kind::Snapshot, &snapshot.name, &snapshot.project))
            }
            "security group" => {
                let group = state.security_groups.get(&name.parse::<SecurityGroupId>().ok()?)?;
                Some(Self::new(Kind::SecurityGroup, &group.name, &group.project))
            }
            "item" => {
                let item = state.trash.get(&name.parse::<TrashId>().ok()?)?;
                let vm = match item.source {
                    Source::Placement { vm, .. } | Source::Copy { vm, .. } | Source::Snapshot { vm, .. } => {
                        Some(vm)
                    }
                    Source::Replaced(_) | Source::Volumes | Source::Trash => None,
                };
                Some(Self { vm, ..Self::new(Kind::Trash, &item.name, &item.project) })
            }
            _ => None,
        }
    }

    /// `state` contains the event, so its object may be gone.
    pub fn of_event(state: &State, event: &Event) -> Self {
        let named = Self { project: event.project.clone(), ..Self::new(event.kind, &event.name, "") };
        match event.kind {
            Kind::Vm => {
                Self::find(state, "", "VM", &event.id).unwrap_or(Self { vm: event.id.parse().ok(), ..named })
            }
            Kind::Trash => Self::find(state, "", "item", &event.id).unwrap_or(named),
            Kind::Cell => Self { cell: event.id.parse().ok(), ..named },
            Kind::Project | Kind::Quota => Self::new(event.kind, &event.name, &event.name),
            // The event of an operation has the name of its target.
            Kind::Operation => {
                let operation = event.id.parse::<OperationId>().ok().and_then(|id| state.operations.get(&id));
                let target = operation.map(|operation| &operation.target);
                let vm = target.filter(|target| target.kind == Kind::Vm).map(|target| VmId(target.id));
                Self { kind: target.map_or(Kind::Vm, |target| target.kind), vm, ..named }
            }
            _ => named,
        }
    }
}
