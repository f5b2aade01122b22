//! The settings that no step can change, because they apply only when a record is created.
//!
//! The cluster may depart from them, for example when a VM migrates or is started. The ownership therefore has their digests, and
//! a plan is refused only if the file itself changes one to a value that the record does not have.

use holm_api::site::{Action, Effect, SiteChange, label};
use holm_model::site::Owned;
use holm_model::vm::OnNoHost;

use crate::differences::{Differences, shown};
use crate::ownership::{CHANGING, digest};
use crate::{Config, ConfigKind, Live, Record, SiteImage, SiteVm};

const NEW_VM: &str = "Restore the earlier value, or delete the VM so that the file creates it again";

struct Initial {
    name: &'static str,
    /// Empty if the file omits the key.
    wanted: String,
    /// None if the cluster does not store the value.
    present: Option<String>,
    /// The next step.
    remedy: String,
}

/// Adds the refusals and the digests to `found`. Without an earlier digest, a change cannot be recognised, so the
/// returned warnings name each value that the record may not have.
pub fn compare(wanted: &Record, live: &Live, before: Option<&Owned>, found: &mut Differences) -> Vec<String> {
    let is_new =
        before.is_some_and(|it| it.id.is_none() || it.settings.values().all(|left| *left == CHANGING));
    let before = before.filter(|it| it.id.as_ref() == Some(&live.id));
    let mut warnings = Vec::new();
    for Initial { name, wanted: to, present, remedy } in of(wanted, live) {
        let key = format!("#initial:{name}");
        let left = before.and_then(|it| it.settings.get(&key)).copied();
        let is_met = present.as_ref().map_or(to.is_empty(), |present| *present == to);
        match left {
            Some(left) if left != digest(&to) && !is_met => {
                found.owned.insert(key, left);
                found.changes.push(SiteChange {
                    action: Action::Update,
                    effect: Effect::Refused,
                    reason: Some(format!("this applies only when the record is created. {remedy}")),
                    setting: Some(name.to_owned()),
                    from: present.as_deref().and_then(shown),
                    to: shown(&to),
                    ..SiteChange::default()
                });
                continue;
            }
            None if !is_met && !is_new && (before.is_some() || !to.is_empty() && present.is_some()) => {
                warnings.push(format!(
                    "{}: `{name}` applies only to a new record, and {}",
                    label(&wanted.key()),
                    if present.is_some() { "the present one has another value" } else { "is not compared" }
                ))
            }
            _ => {}
        }
        found.owned.insert(key, digest(&to));
    }
    warnings
}

fn of(wanted: &Record, live: &Live) -> Vec<Initial> {
    match (wanted, &live.record) {
        (Record::Vm(new), Record::Vm(old)) => of_vm(new, old),
        (Record::Image(new), _) => vec![source(new)],
        (Record::Volume(new), _) => vec![Initial {
            name: "image",
            wanted: new.image.clone().unwrap_or_default(),
            present: None,
            remedy: "Declare a new volume with another name".to_owned(),
        }],
        (Record::Network(new), Record::Network(old)) => {
            let remedy = format!("Change their order with `holm network set {} --resolver` first", new.name);
            vec![order("resolvers", new.resolvers.clone(), old.resolvers.clone(), remedy)]
        }
        (Record::Config(new), Record::Config(old)) if new.kind == ConfigKind::Repository => {
            of_repository(new, old)
        }
        _ => Vec::new(),
    }
}

fn of_vm(new: &SiteVm, old: &SiteVm) -> Vec<Initial> {
    let (new, old, vm) = (&new.request, &old.request, &new.request.name);
    let setting = |name, text: fn(&holm_api::CreateVm) -> String, remedy: &str| Initial {
        name,
        wanted: text(new),
        present: Some(text(old)),
        remedy: remedy.to_owned(),
    };
    let power = format!("Run `holm vm {} {vm}` first", if new.off { "stop" } else { "start" });
    let node = match (&new.node, &old.node) {
        (Some(node), Some(_)) => format!("Run `holm vm migrate {vm} --node {node}` first"),
        (None, _) => format!("Run `holm vm set {vm} --any-node` first"),
        (Some(_), None) => NEW_VM.to_owned(),
    };
    let networks =
        |it: &holm_api::CreateVm| it.networks.iter().flatten().map(|it| it.network.clone()).collect();
    vec![
        setting("node", |it| it.node.clone().unwrap_or_default(), &node),
        setting("off", |it| flag(it.off), &power),
        setting(
            "on_no_host",
            |it| if it.on_no_host == OnNoHost::Fail { "fail".into() } else { String::new() },
            NEW_VM,
        ),
        setting("same_host", |it| sorted(&it.same_host), NEW_VM),
        setting("different_host", |it| sorted(&it.different_host), NEW_VM),
        order("networks", networks(new), networks(old), NEW_VM.to_owned()),
    ]
}

/// A client compares a file with the image, and the plan compares a digest.
fn source(image: &SiteImage) -> Initial {
    let wanted = image.source.clone().unwrap_or_default();
    let is_compared = wanted.is_empty() || image.path().is_some() || image.sha256.is_some();
    Initial {
        name: "source",
        present: is_compared.then(|| wanted.clone()),
        wanted,
        remedy: "Give the new image another name. If the data is the same, add its `sha256`".to_owned(),
    }
}

fn of_repository(new: &Config, old: &Config) -> Vec<Initial> {
    let setting = |name| {
        let text = |it: &Config| flag(it.values.get(name).is_some_and(|value| *value == true));
        let remedy = format!(
            "To write to the repository, run `holm backup repository take-over {}` first. Otherwise, restore the earlier value",
            new.name()
        );
        Initial { name, wanted: text(new), present: Some(text(old)), remedy }
    };
    vec![setting("existing"), setting("earlier_versions")]
}

/// The order of a list. Steps add and remove its items, so it is compared only if the items are the same.
fn order(name: &'static str, new: Vec<String>, old: Vec<String>, remedy: String) -> Initial {
    let present = if sorted(&new) == sorted(&old) { &old } else { &new };
    Initial { name, wanted: new.join(", "), present: Some(present.join(", ")), remedy }
}

fn flag(is_set: bool) -> String {
    if is_set { "true".to_owned() } else { String::new() }
}

fn sorted(names: &[String]) -> String {
    let mut names = names.to_vec();
    names.sort();
    names.join(", ")
}
