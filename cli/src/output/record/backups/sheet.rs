//! The recovery sheet of a repository.

use std::time::SystemTime;

use holm_api::backups::BackupRepository;
use holm_api::restore::shell_word;
use holm_api::text::Now;
use serde::Serialize;

use crate::output::record::{Record, field};
use crate::output::table;

/// A repository, with everything but the credentials that a restore without any node needs.
#[derive(Serialize)]
pub struct RecoverySheet {
    #[serde(flatten)]
    pub repository: BackupRepository,
    cluster: String,
    /// None if the user has chosen it.
    passphrase: Option<String>,
    /// Distinguishes the sheets of one repository.
    issued_at: String,
}

impl RecoverySheet {
    pub fn new(repository: BackupRepository, cluster: String, passphrase: Option<String>) -> Self {
        let issued_at = humantime::format_rfc3339_millis(SystemTime::now()).to_string();
        Self { repository, cluster, passphrase, issued_at }
    }
}

impl Record for RecoverySheet {
    const COLUMNS: &'static [&'static str] = BackupRepository::COLUMNS;

    fn name(&self) -> String {
        self.repository.name()
    }

    fn row(&self, now: Now) -> Vec<String> {
        self.repository.row(now)
    }

    fn detail(&self, _: Now) -> String {
        let BackupRepository { name, location, endpoint, region, created_at, .. } = &self.repository;
        let mut fields = vec![
            field("Cluster", &self.cluster),
            field("Repository", name),
            field("Created", created_at),
            field("Issued", &self.issued_at),
            field("Location", location),
        ];
        let mut variables = String::new();
        if let Some((endpoint, region)) = endpoint.as_ref().zip(region.as_ref()) {
            fields.extend([field("Endpoint", endpoint), field("Region", region)]);
            let (endpoint, region) = (shell_word(endpoint), shell_word(region));
            variables = format!(
                "  export AWS_ENDPOINT_URL={endpoint} AWS_REGION={region}\n  export AWS_ACCESS_KEY_ID=KEY AWS_SECRET_ACCESS_KEY=SECRET\n"
            );
        }
        let versions = if endpoint.is_some() {
            "\nIf the objects were deleted, add --earlier-versions to the first `holm` command.\n"
        } else {
            ""
        };
        fields.push(field("Passphrase", self.passphrase.as_deref().unwrap_or("the one in your file")));
        let confirm = crate::in_cell::advice(&format!("holm backup repository set {name} --test-passphrase"));
        format!(
            "Holm recovery sheet\n\n{}\nPrint this sheet, and keep it away from the site. Holm cannot show the passphrase again.\n\
             After the loss of all nodes, install Holm on a new machine, and run:\n\n\
             {variables}  holm backup recover {} --to cluster.holm\n  holmd init --restore cluster.holm --name NEW_NAME --address ADDRESS --install-hypervisor --start\n  \
             holm node token create                          # for each further machine\n  \
             holm node remove OLD_NODE --confirm-node-off    # for each old node\n  holm backup restore --all\n  holm backup repository take-over {name}\n{versions}\n\
             To confirm this sheet now, run this command and type the passphrase from your copy:\n\n  \
             {confirm}\n",
            table::fields(&fields),
            shell_word(location),
        )
    }
}
