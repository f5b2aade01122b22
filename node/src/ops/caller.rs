//! The caller of an operation: its name, its role and the project that it is limited to.

use holm_api::Code;
use holm_model::access::{Access, AccessRole, AccessToken};
use holm_model::secret::Digest;
use holm_model::{ClusterId, JoinTokenId, State, Timestamp};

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
}

impl Caller {
    /// The caller that may do everything.
    pub fn root() -> Self {
        Self { name: ROOT.to_owned(), role: AccessRole::Administrator, project: None }
    }

    /// The caller of a route that needs no credential.
    pub fn anonymous() -> Self {
        Self { name: "anybody".to_owned(), role: AccessRole::Reader, project: None }
    }

    /// The owner of the access token with this secret. Returns none for an unknown token, which this node may not have received
    /// yet.
    ///
    /// # Errors
    /// `unauthenticated`, when the token has expired.
    pub fn of_token(secret: Digest, access: &Access, now: Timestamp) -> Result<Option<Self>> {
        let Some(token) = access.token_of(secret) else { return Ok(None) };
        if token.has_expired(now) {
            return Err(Self::unauthenticated(format!("the access token `{}` has expired", token.name)));
        }
        Ok(Some(Self::of_record(token)))
    }

    /// The holder of a token that has been checked.
    pub fn of_record(token: &AccessToken) -> Self {
        Self { name: token.name.clone(), role: token.role, project: token.project.clone() }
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
        Some(Self { name, role: AccessRole::Reader, project: None })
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

    /// The text that identifies the caller to another node.
    pub fn encode(&self) -> String {
        format!("{} {} {}", self.role.as_str(), self.project.as_deref().unwrap_or("*"), self.name)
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
