//! The policy of a route: who may use it, whether a top relays it, how it is audited, and how a client waits for it.
//! `route!` declares all parts together, and [`RouteTable`] is the only place to look them up.

use std::collections::HashMap;
use std::sync::Arc;

use holm_api::wait::VmGoal;
use holm_model::access::AccessRole;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Policy {
    /// The least role of the caller.
    pub role: AccessRole,
    pub scope: Scope,
    pub cell_limit: CellLimit,
    /// Whether the secret of a cell is accepted.
    pub for_cells: bool,
    pub relay: Relay,
    pub audit: Audit,
    pub wait: Wait,
}

/// The part of the cluster that a route shows or changes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Scope {
    /// Only names, versions, a hash and the files of the web page. The route needs no credential, even in a closed cluster.
    /// The handler of a line checks the key of its node itself.
    Public,
    /// The project of the request, or records that all projects share. A token that is limited to one project can use the route.
    Project,
    /// The project in the third segment of the path. A token that is limited to that project can use the route.
    NamedProject,
    /// The whole cluster. A token that is limited to one project cannot use the route.
    Cluster,
}

impl Scope {
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Public => "public",
            Self::Project => "project",
            Self::NamedProject => "named-project",
            Self::Cluster => "cluster",
        }
    }
}

/// Whether a caller that is limited to cells can use a route.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CellLimit {
    /// The handler respects the limit with `Project::covers`, or shows nothing of any cell. Below `/v1/vms/{vm}`, the lookup of
    /// the VM applies the limit before any handler runs.
    OwnCells,
    /// Only a caller without that limit can use the route.
    AllCells,
}

/// What a top does with a request for this route in one of its cells.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Relay {
    Relayed,
    /// Support may use the route with any options, so a cell that lacks that role sees an operator.
    AsOperator,
    /// The top first counts the growth of the VM against its quota.
    Resize,
    /// The restore from the trash may need the top's quota.
    Restore,
    /// The response contains keys, so only a closed top relays the request.
    IfClosed,
    /// Refused, because only daemons use the route.
    Internal,
    /// Refused, because people sign in to the top.
    SignIn,
    /// Refused, because it would end the connection that carries it.
    EndsLink,
    /// Refused, because it is not a part of the REST API.
    Local,
}

/// The words for a request in the audit log.
///
/// In a phrase, `{kind}` becomes the kind and the name of an object. Write kinds as `Kind` shows them, with `_` for a space. The
/// name comes from the path's parameter of the same name, or from the one in `{kind=parameter}`, or else from the write's events.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Audit {
    /// A read, which is recorded only if it is refused.
    Unrecorded,
    /// A step of another action, which is recorded only if it is refused.
    Step,
    Phrase(&'static str),
    /// A read that is recorded like a change.
    Export(&'static str),
    /// The body selects one of these named phrases.
    OneOf(&'static str, &'static [(&'static str, &'static str)]),
    /// The relay to a cell has the words of the route that serves the request there.
    OfTarget,
}

/// The goal to which `Holm-Wait` leads after status 202, unless the write has begun an operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Wait {
    /// The route never responds with 202.
    AtOnce,
    /// The handler names an operation or a goal.
    ByHandler,
    /// No node reports on the write, so the wait confirms only the record.
    Recorded,
    Vm(VmGoal),
    Create,
    Move,
    Batch,
    /// The volume or the node's storage is ready.
    Ready,
    /// The volume or the snapshot is gone.
    Removed,
    FromTrash,
    Trashed,
    TrashEmptied,
    Drain,
    Reboot,
    Upgrade,
    Shutdown,
    KeyRotation,
    SiteApplication,
    /// A read of a record, for which a client can name a goal in `Holm-Goal`. `Reboot` and `Upgrade` work in that way too.
    OfVm,
    OfVolume,
    OfAccess,
    OfTop,
}

/// The policies of all routes, by path and method.
#[derive(Clone, Debug, Default)]
pub struct RouteTable(Arc<HashMap<String, Vec<(&'static str, Policy)>>>);

impl RouteTable {
    /// Takes the method, the path and the policy of each route.
    pub fn new(routes: impl IntoIterator<Item = (&'static str, String, Policy)>) -> Self {
        let mut paths: HashMap<_, Vec<_>> = HashMap::new();
        for (method, path, policy) in routes {
            paths.entry(path).or_default().push((method, policy));
        }
        Self(Arc::new(paths))
    }

    /// The policy of exactly this route. HEAD runs the handler of GET, so it has the same policy.
    pub fn get(&self, method: &str, route: &str) -> Option<Policy> {
        let method = if method == "HEAD" { "GET" } else { method };
        self.0.get(route)?.iter().find(|(declared, _)| *declared == method).map(|(_, policy)| *policy)
    }

    /// The route that would serve `path`, which has names in place of the parameters, and its policy.
    pub fn find(&self, method: &str, path: &str) -> Option<(&str, Policy)> {
        let serves = |route: &&String| {
            let mut parts = path.split('/');
            route.split('/').all(|own| parts.next().is_some_and(|part| own == part || own.starts_with('{')))
                && parts.next().is_none()
        };
        let route = self.0.keys().filter(serves).min_by_key(|route| route.matches('{').count())?;
        Some((route, self.get(method, route)?))
    }
}
