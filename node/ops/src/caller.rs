//! The caller of an operation: its name, its role and its limits.

mod choice;

use std::sync::Arc;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use holm_api::Code;
use holm_model::access::{Access, AccessRole, AccessToken, Grant};
use holm_model::scheduling::Requirement;
use holm_model::secret::Digest;
use holm_model::{ClusterId, JoinTokenId, State, Timestamp, limits};
use uuid::Uuid;

use super::failure::{Failure, Result};

/// The name of root, and of callers without a token while the cluster is open. No access token can have this name.
const ROOT: &str = "admin";
/// Beginnings of the names of cells and of joining ones, by which they are known within a request. No token has such a name.
const CELL: &str = "cell/";
const CELL_TOKEN: &str = "cell-token/";
const GET_A_TOKEN: &str = "run `holm access token create NAME --role ROLE` as an administrator or as root on a node. Then paste its \
     output into `holm login`";

/// The sender of a request, and its rights.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Caller {
    /// Name of the caller in events and in the audit log.
    pub name: String,
    pub role: AccessRole,
    /// The only project that the caller has access to; none for all projects.
    pub project: Option<String>,
    /// The requirements for the labels of the cells that the caller is limited to. Empty for no limit.
    pub cells: Vec<Requirement>,
    /// Further limits, in whose cells the caller has the same role and project. Empty if `cells` is.
    pub other_cells: Vec<Vec<Requirement>>,
    /// The person who has signed in, or who owns the token.
    pub person: Option<Uuid>,
    /// All grants of a person who has several, on the node that has identified them. The fields above are the choice for this request.
    pub grants: Arc<[Grant]>,
}

#[derive(Default, serde::Deserialize)]
struct EncodedLimits(Vec<Requirement>, Option<Uuid>, #[serde(default)] Vec<Vec<Requirement>>);

impl Caller {
    /// A caller that is not limited to cells and has not signed in through the provider.
    pub fn new(name: String, role: AccessRole, project: Option<String>) -> Self {
        Self {
            name,
            role,
            project,
            cells: Vec::new(),
            other_cells: Vec::new(),
            person: None,
            grants: Arc::default(),
        }
    }

    /// The caller that may do everything.
    pub fn root() -> Self {
        Self::new(ROOT.to_owned(), AccessRole::Administrator, None)
    }

    /// The caller of a route that needs no credential.
    pub fn anonymous() -> Self {
        Self::new("anybody".to_owned(), AccessRole::Reader, None)
    }

    /// The owner of the access token with this secret. Returns none for an unknown token, which this node may not have received
    /// yet.
    ///
    /// # Errors
    /// `unauthenticated`, when the token has expired.
    pub fn of_token(secret: Digest, access: &Access, now: Timestamp) -> Result<Option<Self>> {
        let Some(token) = access.token_of(secret) else { return Ok(None) };
        if token.has_expired(now) {
            if access.sign_ins.contains_key(&secret) {
                let detail = format!("the sign-in of `{}` has expired", token.name);
                return Err(Self::unauthenticated(detail)
                    .hint("sign in again, on the web page or with `holm login --sso`"));
            }
            return Err(Self::unauthenticated(format!("the access token `{}` has expired", token.name)));
        }
        let grants = Some(access.grants_of_token(token)).filter(|all| all.len() > 1).unwrap_or_default();
        Ok(Some(Self { grants: grants.into(), ..Self::of_record(token) }))
    }

    /// The holder of a token that has been checked.
    pub fn of_record(token: &AccessToken) -> Self {
        Self {
            cells: token.cells.clone(),
            person: token.person,
            ..Self::new(token.name.clone(), token.role, token.project.clone())
        }
    }

    /// The cell, or the cluster that is about to become one, whose secret came with a request. It may make the calls of cells only.
    pub fn of_cell(secret: Digest, state: &State, now: Timestamp) -> Option<Self> {
        let name = match state.cells.of_secret(secret) {
            Some(cell) => format!("{CELL}{}", cell.id),
            None => {
                let mut tokens = state.access.join_tokens.values().filter(|token| token.for_cells);
                let token = tokens.find(|token| token.secret == secret && token.expires_at > now)?;
                format!("{CELL_TOKEN}{}", token.id)
            }
        };
        Some(Self::new(name, AccessRole::Reader, None))
    }

    /// Whether the caller is a node of this cluster that acts for itself. The name of a token cannot contain a slash.
    pub fn is_node(&self) -> bool {
        self.name.starts_with("node/")
    }

    /// The cell that the caller is.
    pub fn cell(&self) -> Option<ClusterId> {
        self.name.strip_prefix(CELL)?.parse().ok()
    }

    /// The token for cells by which the caller wants to join.
    pub fn cell_token(&self) -> Option<JoinTokenId> {
        self.name.strip_prefix(CELL_TOKEN)?.parse().ok()
    }

    /// The refusal of a missing or invalid credential.
    pub fn unauthenticated(detail: impl Into<String>) -> Failure {
        Failure::new(Code::Unauthenticated, detail).field("Authorization").hint(GET_A_TOKEN)
    }

    /// The refusal of a token that the cluster does not know.
    pub fn unknown() -> Failure {
        let detail =
            "this access token or certificate is unknown. It was deleted, or it belongs to another cluster";
        Self::unauthenticated(detail)
    }

    /// The text that identifies the caller to another node. A person or a limit to cells adds a fourth word, so that releases
    /// up to 0.5.0 refuse the caller instead of ignoring the limit.
    pub fn encode(&self) -> String {
        let text = format!("{} {} {}", self.role.as_str(), self.project.as_deref().unwrap_or("*"), self.name);
        if self.cells.is_empty() && self.person.is_none() {
            return text;
        }
        // Release 0.6.0 refuses a third element.
        let more = match self.other_cells.as_slice() {
            [] => serde_json::to_vec(&(&self.cells, self.person)),
            others => serde_json::to_vec(&(&self.cells, self.person, others)),
        };
        format!("{text} {}", URL_SAFE_NO_PAD.encode(more.expect("limits are plain data")))
    }

    /// Reads the result of [`Self::encode`].
    pub fn decode(text: &str) -> Option<Self> {
        let mut words = text.splitn(4, ' ');
        let (role, project, name) = (words.next()?, words.next()?, words.next()?);
        let role = AccessRole::ALL.into_iter().find(|known| known.as_str() == role)?;
        let project = (project != "*").then(|| project.to_owned());
        if project.as_ref().is_some_and(|project| limits::name("project", project).is_err()) {
            return None;
        }
        let EncodedLimits(cells, person, other_cells) = match words.next() {
            Some(more) => serde_json::from_slice(&URL_SAFE_NO_PAD.decode(more).ok()?).ok()?,
            None => EncodedLimits::default(),
        };
        Some(Self { cells, other_cells, person, ..Self::new(name.to_owned(), role, project) })
    }

    pub fn grant(&self) -> Grant {
        Grant { role: self.role, project: self.project.clone(), cells: self.cells.clone() }
    }

    /// Whether the caller has access to `cell`. None stands for the VMs and nodes of this cluster itself.
    pub fn covers(&self, state: &State, cell: Option<ClusterId>) -> bool {
        let mut limits = self.other_cells.iter().chain([&self.cells]);
        cell.map_or(self.cells.is_empty(), |cell| limits.any(|it| state.cell_is_within(cell, it)))
    }

    /// Checks that the caller is not limited to cells.
    ///
    /// # Errors
    /// `forbidden`.
    pub fn require_all_cells(&self, what: &str) -> Result<()> {
        if self.cells.is_empty() {
            return Ok(());
        }
        let name = &self.name;
        let detail =
            format!("{what} requires access to the whole cluster, but `{name}` is limited to some cells");
        let hint = "`holm cell list` lists your cells. To work in one of them, add `--in-cell CELL`";
        Err(Failure::new(Code::Forbidden, detail).hint(hint))
    }

    /// Whether one of the caller's limits to cells, with its role and project, has all the rights of `grant`.
    pub fn includes(&self, grant: &Grant) -> bool {
        let mut limits = self.other_cells.iter().chain([&self.cells]);
        limits.any(|cells| Grant { cells: cells.clone(), ..self.grant() }.includes(grant))
    }

    /// Checks that the caller has all the rights of `grant`.
    ///
    /// # Errors
    /// `forbidden`.
    pub fn require_grant(&self, grant: &Grant, what: &str) -> Result<()> {
        if self.includes(grant) {
            return Ok(());
        }
        let detail = format!("{what} exceeds the rights of `{}`", self.name);
        let hint = match self.grants.is_empty() {
            true => "use at most your own role, project and cells. `holm whoami` shows them",
            false => "it must fit one of the grants that make you an administrator. `holm whoami` shows them",
        };
        Err(Failure::new(Code::Forbidden, detail).hint(hint))
    }

    /// Checks that the caller has at least `role`; `what` is the subject of the refusal.
    ///
    /// # Errors
    /// `forbidden`, with the command that creates a sufficient token.
    pub fn require(&self, role: AccessRole, what: &str) -> Result<()> {
        if self.role >= role {
            return Ok(());
        }
        let (name, has, needs) = (&self.name, self.role.as_str(), role.as_str());
        let detail = format!("{what} requires the role {needs}, but `{name}` has the role {has}");
        if self.grants.iter().any(|it| it.role >= role) {
            let hint = "your higher role is for other cells or projects. `holm whoami` shows them";
            return Err(Failure::new(Code::Forbidden, format!("{detail} there")).hint(hint));
        }
        Err(Failure::new(Code::Forbidden, detail).hint(format!(
            "an administrator can create a token with that role: `holm access token create NAME --role {needs}`"
        )))
    }

    /// Checks that the caller has access to all projects.
    ///
    /// # Errors
    /// `forbidden`, when the caller has access to one project only.
    pub fn require_all_projects(&self, what: &str) -> Result<()> {
        let Some(project) = &self.project else { return Ok(()) };
        let detail = format!(
            "{what} requires access to all projects, but `{}` is limited to the project `{project}`",
            self.name
        );
        Err(Failure::new(Code::Forbidden, detail).hint(
            "an administrator can create a token for all projects: `holm access token create NAME --role ROLE`",
        ))
    }
}
