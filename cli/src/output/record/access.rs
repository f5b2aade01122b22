//! Access modes, tokens and callers as people see them. No table shows a secret.

use std::collections::BTreeSet;

use holm_api::{AccessMode, AccessStatus, AccessToken, Grant, JoinToken, Requirement, WhoAmI};

use super::{Record, field, optional};
use crate::output::table::{self, Table};
use crate::output::text::Now;

impl Record for AccessStatus {
    const COLUMNS: &'static [&'static str] = &["MODE", "FINGERPRINT"];

    fn name(&self) -> String {
        self.mode.as_str().into()
    }

    fn row(&self, _now: Now) -> Vec<String> {
        vec![self.name(), self.fingerprint.clone().unwrap_or_default()]
    }

    fn detail(&self, _now: Now) -> String {
        let mode = match self.mode {
            AccessMode::Open => {
                "open: anyone who can reach a node has full control, and connections are not encrypted"
            }
            AccessMode::Switching => {
                "switching: the cluster is still open. Run `holm access close` to finish closing it"
            }
            AccessMode::Closed => "closed: connections are encrypted, and users need a token",
        };
        let fields = table::fields(&[
            field("Mode", mode),
            optional("Fingerprint", self.fingerprint.as_ref()),
            field("Revision", self.revision),
        ]);
        let mut nodes = Table::new(&["NODE", "KEY"]);
        for node in &self.nodes {
            let key = match () {
                () if node.needs_new_key => "to be replaced",
                () if node.has_key => "yes",
                () => "no",
            };
            nodes.row(vec![node.name.clone(), key.into()]);
        }
        format!("{fields}\n{}", nodes.render())
    }
}

pub(super) fn cell_limit(cells: &[Requirement]) -> String {
    if cells.is_empty() {
        "all".into()
    } else {
        cells.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ")
    }
}

/// Such as `operator of project shop in the cells with region=north`.
pub fn grant_text(Grant { role, project, cells }: &Grant) -> String {
    let project = project.as_ref().map(|it| format!(" of project {it}")).unwrap_or_default();
    let cells =
        if cells.is_empty() { String::new() } else { format!(" in the cells with {}", cell_limit(cells)) };
    format!("{}{project}{cells}", role.as_str())
}

pub(super) fn grant_lines(grants: &[Grant]) -> String {
    grants.iter().map(grant_text).collect::<Vec<_>>().join("\n")
}

impl Record for AccessToken {
    const COLUMNS: &'static [&'static str] =
        &["NAME", "ROLE", "PROJECT", "EXPIRES", "AGE", "CELLS", "CREATOR", "LAST USE", "OWNER"];
    const SPARE: &'static [&'static str] = &["AGE"];

    name_from_field!();

    fn row(&self, now: Now) -> Vec<String> {
        vec![
            self.name.clone(),
            self.effective_role().as_str().into(),
            self.project.clone().unwrap_or_else(|| "all".into()),
            self.expires_at.as_ref().map_or_else(|| "never".into(), |at| now.until(at)),
            now.age(&self.created_at),
            cell_limit(&self.cells),
            self.created_by.clone().unwrap_or_else(|| "unknown".into()),
            match self.last_use.as_ref().map(|it| (&it.at, it.gaps.is_empty())) {
                Some((Some(at), _)) => format!("{} ago", now.age(at)),
                Some((None, true)) => "none recorded".into(),
                Some((None, false)) | None => "unknown".into(),
            },
            self.person.clone().unwrap_or_else(|| if self.service { "(service)" } else { "" }.into()),
        ]
    }

    fn detail(&self, now: Now) -> String {
        let labels = ["Name", "Role", "Project", "Expires", "Age", "Cells", "Creator", "Last use", "Owner"];
        let fields = labels.into_iter().zip(self.row(now)).map(|(label, value)| field(label, value));
        let gaps = optional("Missing uses", self.last_use.as_ref().map(|it| it.gaps.join(", ")));
        table::fields(&fields.chain([gaps]).collect::<Vec<_>>())
    }

    fn footer(tokens: &[Self]) -> Vec<String> {
        let gaps: BTreeSet<_> =
            tokens.iter().filter_map(|it| it.last_use.as_ref()).flat_map(|it| &it.gaps).collect();
        let owned = tokens.iter().filter_map(|token| Some((&token.name, token.owner.as_ref()?)));
        owned
            .map(|(name, owner)| {
                format!("{name} is an application credential of {owner}, and is deleted with it.")
            })
            .chain(gaps.into_iter().map(|gap| format!("A later use may be missing, because {gap}.")))
            .collect()
    }
}

impl Record for JoinToken {
    const COLUMNS: &'static [&'static str] = &["ID", "NODES LEFT", "EXPIRES", "AGE"];

    /// The token itself after its creation, for `holmd join`; else its id, for `holm node token delete`.
    fn name(&self) -> String {
        self.token.clone().unwrap_or_else(|| self.id.to_string())
    }

    fn row(&self, now: Now) -> Vec<String> {
        vec![
            self.id.to_string(),
            self.uses_left.to_string(),
            now.until(&self.expires_at),
            now.age(&self.created_at),
        ]
    }

    fn detail(&self, now: Now) -> String {
        self.row(now).join("  ") + "\n"
    }
}

impl Record for WhoAmI {
    const COLUMNS: &'static [&'static str] = &["NAME", "ROLE", "PROJECT"];

    name_from_field!();

    fn row(&self, _now: Now) -> Vec<String> {
        let project = self.project.clone().unwrap_or_else(|| "all".into());
        vec![self.name.clone(), self.effective_role().as_str().into(), project]
    }

    fn detail(&self, now: Now) -> String {
        let fields = ["Name", "Role", "Project"].into_iter().zip(self.row(now));
        let cells = optional("Cells", (!self.cells.is_empty()).then(|| cell_limit(&self.cells)));
        let more = [
            cells,
            optional("Display name", self.display_name.as_ref()),
            field("All grants", grant_lines(&self.grants)),
        ];
        table::fields(&fields.map(|(label, value)| field(label, value)).chain(more).collect::<Vec<_>>())
    }
}

#[cfg(test)]
mod tests {
    use holm_api::{AccessRole, NodeAccess};

    use super::*;
    use crate::output::record::fixtures::{at, id};
    use crate::output::record::tests::all_formats;

    #[test]
    fn access_modes_and_keys() {
        let node = |name: &str, has_key| NodeAccess { name: name.into(), has_key, needs_new_key: false };
        let nodes = vec![node("n1", true), node("n2", false)];
        let fingerprint = Some("ab".repeat(32));
        let status = |mode, fingerprint, nodes| AccessStatus {
            mode,
            fingerprint,
            needs_new_authority: false,
            nodes,
            revision: 9,
        };
        let closed = status(AccessMode::Closed, fingerprint, nodes.clone());
        let open = status(AccessMode::Open, None, nodes);
        insta::assert_snapshot!(all_formats(&[closed]) + &all_formats(&[open]));
    }

    #[test]
    fn access_tokens_and_callers() {
        let token = |name: &str, role, project: Option<&str>, expires_at| AccessToken {
            owner: None,
            id: name.into(),
            name: name.into(),
            role,
            project: project.map(str::to_owned),
            created_at: at("11:00:00"),
            expires_at,
            token: None,
            revision: 9,
            effective_role: None,
            cells: Vec::new(),
            created_by: None,
            last_use: None,
            person: None,
            service: false,
        };
        let tokens = [
            token("ci", AccessRole::Operator, Some("shop"), Some(at("14:30:00"))),
            token("anna", AccessRole::Administrator, None, None),
        ];
        let who = WhoAmI {
            name: "ci".into(),
            role: AccessRole::Operator,
            project: Some("shop".into()),
            effective_role: None,
            cells: Vec::new(),
            person: None,
            display_name: None,
            grants: Vec::new(),
        };
        insta::assert_snapshot!(all_formats(&tokens) + &all_formats(&[who]));
    }

    #[test]
    fn join_tokens() {
        let token = JoinToken {
            created_by: None,
            replaces: None,
            for_cells: false,
            id: id(7),
            uses_left: 2,
            created_at: at("11:55:00"),
            expires_at: at("12:55:00"),
            token: None,
            revision: 9,
        };
        insta::assert_snapshot!(all_formats(&[token]));
    }
}
