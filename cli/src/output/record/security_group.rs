//! The output for security groups, and for the explanation of a connection.

use holm_api::security_group::Direction;
use holm_api::{Reachability, SecurityGroup, SecurityRule};

use super::{Record, field, indented, project};
use crate::in_cell::verbatim;
use crate::output::table::{self, Table};
use crate::output::text::Now;

impl Record for SecurityGroup {
    const COLUMNS: &'static [&'static str] = &["NAME", "RULES", "VMS", "AGE", "DESCRIPTION"];
    const SPARE: &'static [&'static str] = &["DESCRIPTION"];

    name_from_field!();

    fn row(&self, now: Now) -> Vec<String> {
        let (rules, vms) = (self.rules.len().to_string(), self.vms.len().to_string());
        vec![self.name.clone(), rules, vms, now.age(&self.created_at), verbatim(&self.description)]
    }

    fn detail(&self, now: Now) -> String {
        let fields = table::fields(&[
            field("Name", &self.name),
            field("Id", self.id),
            project(&self.project),
            field("Description", verbatim(&self.description)),
            field("VMs", if self.vms.is_empty() { "none".to_owned() } else { self.vms.join(", ") }),
            field("Created", format!("{} ago ({})", now.age(&self.created_at), self.created_at)),
            field("Revision", self.revision),
        ]);
        if self.rules.is_empty() {
            return format!("{fields}\nThe group has no rules, so it allows no connections.\n");
        }
        let mut rules = Table::new(&["RULE", "DIRECTION", "PROTOCOL", "PORTS", "OTHER END", "DESCRIPTION"]);
        for rule in &self.rules {
            let or_all = |value: &Option<String>| value.clone().unwrap_or_else(|| "all".to_owned());
            let (number, direction) = (rule.number.to_string(), rule.direction.to_string());
            rules.row(vec![
                number,
                direction,
                or_all(&rule.protocol),
                or_all(&rule.ports),
                remote(rule),
                verbatim(&rule.description),
            ]);
        }
        format!("{fields}\n{}", rules.render())
    }
}

fn remote(rule: &SecurityRule) -> String {
    match (&rule.remote_subnet, &rule.remote_group, rule.family) {
        (Some(subnet), ..) => subnet.clone(),
        (None, Some(group), Some(family)) => format!("group {group} over {family}"),
        (None, Some(group), None) => format!("group {group}"),
        (None, None, Some(family)) => format!("any {family} address"),
        (None, None, None) => "any address".to_owned(),
    }
}

/// For example, `incoming tcp on port 5432 from group tills`.
pub fn rule_in_words(rule: &SecurityRule) -> String {
    let (direction, preposition) = match rule.direction {
        Direction::Ingress => ("incoming", "from"),
        Direction::Egress => ("outgoing", "to"),
    };
    let traffic = match (&rule.protocol, &rule.ports) {
        (Some(protocol), Some(ports)) if ports.contains('-') => format!("{protocol} on ports {ports}"),
        (Some(protocol), Some(port)) => format!("{protocol} on port {port}"),
        (Some(number), None) if number.parse::<u8>().is_ok() => format!("protocol {number}"),
        (Some(protocol), None) => protocol.clone(),
        (None, _) => "traffic of all protocols".to_owned(),
    };
    format!("{direction} {traffic} {preposition} {}", remote(rule))
}

impl Record for Reachability {
    const COLUMNS: &'static [&'static str] = &["VERDICT", "REASON"];

    fn name(&self) -> String {
        self.verdict.as_str().to_owned()
    }

    fn row(&self, _: Now) -> Vec<String> {
        vec![self.name(), self.reason.clone()]
    }

    fn detail(&self, _: Now) -> String {
        let steps = self
            .steps
            .iter()
            .map(|step| format!("{:<9}  {:<7}  {}\n", step.stage, step.verdict.as_str(), step.message));
        let steps = indented(&steps.collect::<String>());
        format!(
            "{} over {}: {}\n\n{steps}\nThe guests' own firewalls are not considered.\n",
            self.name(),
            self.family,
            self.reason
        )
    }
}
