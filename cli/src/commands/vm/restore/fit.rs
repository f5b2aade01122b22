//! Fits the request of a backup to the cluster that takes it: another cluster, or the same one later.

use holm_api::{Code, CreateVm, Node, Problem};

use crate::client::path;
use crate::commands::Context;
use crate::error::Error;
use crate::output;

/// The only node on which the VM ran, unless that is down: it may be the reason for the restore.
pub async fn node_that_is_up(cx: &Context, node: Option<&str>) -> Result<Option<String>, Error> {
    let Some(name) = node else { return Ok(None) };
    let known: Option<Node> = cx.client.find(&path::of("nodes", name, "")?).await?;
    if known.is_some_and(|node| !node.up) {
        output::note(&format!("warning: node `{name}` is down: the VM may run on any node"));
        return Ok(None);
    }
    Ok(Some(name.to_owned()))
}

/// Leaves out of `body` what `problem` is about, and says so; none if the VM needs it.
pub fn without(body: &mut CreateVm, problem: &Problem) -> Option<String> {
    let field = problem.field.as_deref()?;
    let is_missing = problem.code == Code::UnknownReference;
    let left_out = match field {
        "flavor" if is_missing => {
            format!("there is no flavor `{}`: the VM keeps its sizes", std::mem::take(&mut body.flavor))
        }
        "node" if is_missing => {
            format!("there is no node `{}`: the VM may run on any node", body.node.take()?)
        }
        "group" if is_missing => format!("there is no server group `{}`", body.group.take()?),
        "different_host" | "same_host" if is_missing => {
            body.different_host.clear();
            body.same_host.clear();
            "the VM loses --different-host and --same-host, because a VM that they name is missing".to_owned()
        }
        "volumes" if is_missing => {
            format!(
                "the VM gets no shared volumes, because at least one of them is missing: {}",
                take(&mut body.volumes)?
            )
        }
        "networks" if is_missing => {
            let missing = body.networks.take()?.into_iter().map(|port| port.network).collect::<Vec<_>>();
            body.publish.clear();
            format!(
                "the VM is on the network `default`, because at least one of its networks is missing: {}",
                missing.join(", ")
            )
        }
        "publish" => format!("its published ports are taken: {}", take(&mut body.publish)?),
        "ip" | "mac" => {
            let ports = body.networks.as_mut().filter(|ports| ports.iter().any(|port| port.mac.is_some()))?;
            ports.iter_mut().for_each(|port| (port.ip, port.mac) = (None, None));
            "the VM gets new addresses: its own are taken".to_owned()
        }
        _ => return None,
    };
    Some(left_out)
}

fn take(names: &mut Vec<String>) -> Option<String> {
    Some(std::mem::take(names).join(", ")).filter(|names| !names.is_empty())
}

#[cfg(test)]
mod tests {
    use holm_api::PortRequest;

    use super::*;

    #[test]
    fn restore_leaves_out_settings_that_the_cluster_lacks_and_names_each_once() {
        let port = PortRequest {
            network: "lan".into(),
            ip: Some("10.0.0.7".into()),
            mac: Some("52:54:00:00:00:01".into()),
        };
        let mut body = CreateVm {
            flavor: "small".into(),
            volumes: vec!["data".into()],
            networks: Some(vec![port]),
            ..CreateVm::default()
        };
        let problem = |code: Code, field: &str| Problem {
            kind: String::new(),
            title: String::new(),
            status: code.status(),
            code,
            detail: String::new(),
            field: Some(field.to_owned()),
            request_id: String::new(),
            quota: None,
            hint: None,
        };
        for (code, field, named) in [
            (Code::UnknownReference, "flavor", Some("`small`")),
            (Code::UnknownReference, "volumes", Some("data")),
            (Code::UnknownReference, "volumes", None),
            (Code::InvalidField, "mac", Some("new addresses")),
            (Code::InvalidField, "mac", None),
            (Code::UnknownReference, "networks", Some("lan")),
            (Code::InvalidField, "name", None),
        ] {
            let said = without(&mut body, &problem(code, field));
            match named {
                Some(named) => {
                    assert!(said.as_ref().is_some_and(|said| said.contains(named)), "{field}: {said:?}")
                }
                None => assert_eq!(said, None, "{field}"),
            }
        }
        assert_eq!(body, CreateVm::default());
    }
}
