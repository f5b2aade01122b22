//! Compares the host's labels with the VM's requirements, as Kubernetes' node affinity does: every
//! requirement must hold.

use holm_model::codes;
use holm_model::feasible::Refusal;
use holm_model::scheduling::{Operator, Requirement};

use crate::rules::filter::Filter;
use crate::rules::host::Host;
use crate::rules::request::Request;

/// The host's labels meet every requirement.
#[derive(Clone, Copy, Debug)]
pub struct NodeSelector;

impl Filter for NodeSelector {
    fn name(&self) -> &'static str {
        "NodeSelector"
    }

    fn applies(&self, request: &Request<'_>) -> bool {
        !request.vm.spec.scheduling.node_selector.is_empty()
    }

    fn check(&self, request: &Request<'_>, host: &Host<'_>) -> Result<(), Refusal> {
        let labels = &host.node.labels;
        let selector = &request.vm.spec.scheduling.node_selector;
        let Some(unmet) = selector.iter().find(|requirement| !requirement.holds(labels)) else {
            return Ok(());
        };
        let Requirement { key, operator, values } = unmet;
        let wanted = match operator {
            Operator::In => codes::label_one_of(values),
            Operator::NotIn => codes::label_none_of(values),
            Operator::Exists => codes::label_any(),
            Operator::DoesNotExist => codes::label_unset(),
            Operator::Gt => codes::label_above(values),
            Operator::Lt => codes::label_below(values),
        };
        Err(match labels.get(key) {
            Some(value) => codes::label_differs(key, &wanted, value),
            None => codes::label_absent(key, &wanted),
        })
    }

    fn fix(&self, request: &Request<'_>, host: &Host<'_>) -> String {
        let selector = &request.vm.spec.scheduling.node_selector;
        let Some(unmet) = selector.iter().find(|requirement| !requirement.holds(&host.node.labels)) else {
            return String::new();
        };
        let key = &unmet.key;
        let change = match (unmet.operator, unmet.values.first()) {
            (Operator::In, Some(value)) => format!("{key}={value}"),
            (Operator::NotIn | Operator::DoesNotExist, _) => format!("{key}-"),
            (Operator::Gt | Operator::Lt, _) => format!("{key}=N"),
            (Operator::In | Operator::Exists, _) => format!("{key}=VALUE"),
        };
        format!(
            "if the node's labels are wrong, run `holm node label NODE {change}`. Otherwise, create the VM \
             without that `--selector`"
        )
    }

    fn passes(&self, request: &Request<'_>, host: &Host<'_>) -> bool {
        let selector = &request.vm.spec.scheduling.node_selector;
        selector.iter().all(|requirement| requirement.holds(&host.node.labels))
    }

    fn passes_under_any_load(&self, request: &Request<'_>, host: &Host<'_>) -> bool {
        self.passes(request, host)
    }
}
