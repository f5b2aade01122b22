//! Compares the security groups of a moving VM with those of the same names in its new cell.

use std::collections::BTreeSet;

use holm_api::{SecurityGroup, SecurityRule, Vm, header as holm};
use hyper::Method;

use crate::client::{CellClient, RequestError, TIMEOUT};

impl CellClient {
    /// Names each group of `vm` that has other rules in the cell `there`.
    pub(super) async fn group_changes(
        &self,
        there: &CellClient,
        vm: &Vm,
    ) -> Result<Vec<String>, RequestError> {
        let names: BTreeSet<&String> = vm.ports.iter().flat_map(|port| &port.security_groups).collect();
        let mut changes = Vec::new();
        for name in names {
            let (before, now) = (self.rules(&vm.project, name).await?, there.rules(&vm.project, name).await?);
            if !before.iter().all(|rule| now.contains(rule)) || !now.iter().all(|rule| before.contains(rule))
            {
                changes.push(format!(
                    "security group `{name}` has different rules in the new cell. To see them, run \
                     `holm security-group show {name}` there"
                ));
            }
        }
        Ok(changes)
    }

    /// The rules of a group, without the fields that have no effect on traffic.
    async fn rules(&self, project: &str, name: &str) -> Result<Vec<SecurityRule>, RequestError> {
        let headers = [(holm::PROJECT, project.to_owned()), (holm::CALLER, self.caller())];
        let path = format!("/v1/security-groups/{name}");
        let group: SecurityGroup = self.request(Method::GET, &path, &headers, None::<&()>, TIMEOUT).await?;
        let plain = |rule| SecurityRule { number: 0, description: String::new(), ..rule };
        Ok(group.rules.into_iter().map(plain).collect())
    }
}
