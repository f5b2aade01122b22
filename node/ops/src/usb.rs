//! Names the USB devices of the nodes.

mod shown;

use holm_api::{Code, CreateUsbDevice};
use holm_model::access::AccessRole;
use holm_model::names::qualified_name;
use holm_model::reply::Kind;
use holm_model::usb::{self, Attachment, Refusal, Selector, UsbDevice};
use holm_model::vm::Vm;
use holm_model::{Command, Reason, State, codes, command};
use holm_node_base::app::App;
use holm_wording::Worded;

use self::shown::matches;
pub use self::shown::{entries, of_vm, shown};
use super::{Accepted, Basis, Failure, Intent, Project, Result, checked_name, perform};

pub async fn create(app: &App, intent: &Intent, body: &CreateUsbDevice) -> Result<Accepted> {
    intent.require(AccessRole::Administrator)?;
    intent.refuse_if_match()?;
    checked_name(&body.name)?;
    let selector = selector(body)?;
    perform(&app.raft, intent, Basis::Fresh, |state| {
        intent.project.known(state)?;
        refuse_needed(state, &selector)?;
        Ok(Command::CreateUsbDevice(command::CreateUsbDevice {
            name: body.name.clone(),
            selector: selector.clone(),
            is_optional: body.optional,
            replaces: body.replace,
        }))
    })
    .await
}

pub async fn delete(app: &App, intent: &Intent, name: &str) -> Result<Accepted> {
    intent.require(AccessRole::Administrator)?;
    perform(&app.raft, intent, Basis::of(Kind::UsbDevice, name), |state| {
        let name = find(state, &intent.project, name)?.name.clone();
        Ok(Command::DeleteUsbDevice(command::DeleteUsbDevice { name, expected: intent.expected }))
    })
    .await
}

pub fn find<'a>(state: &'a State, project: &Project, name: &str) -> Result<&'a UsbDevice> {
    let device = project.visible(state.usb_devices.get(name), |device| &device.project);
    device.ok_or_else(|| Failure::not_found(Kind::UsbDevice, name))
}

/// Checks the names in a field of a request. One that only apply refuses would already have finished an upgrade.
pub fn check_names(state: &State, project: &Project, field: &str, names: &[String]) -> Result<()> {
    let unknown = names.iter().find(|name| find(state, project, name).is_err());
    unknown.map_or(Ok(()), |name| Err(Failure::unknown_reference(field, Kind::UsbDevice, name)))
}

/// Accepts the usual spellings of an id. An empty text counts as omitted, so that a variable of a site file can be empty.
pub fn selector(body: &CreateUsbDevice) -> Result<Selector> {
    let given = |text: &String| Some(text.trim().to_owned()).filter(|text| !text.is_empty());
    let selector = Selector {
        id: body.usb_id.as_ref().and_then(given).map(|id| id.to_ascii_lowercase().replace("0x", "")),
        serial: body.serial.as_ref().and_then(given),
        ports: body.ports.iter().filter_map(given).collect(),
    };
    selector.validate().map_err(|reason| match reason {
        Reason::Invalid { field, message } if field == "id" => {
            Reason::Invalid { field: "usb_id".to_owned(), message }
        }
        other => other,
    })?;
    Ok(selector)
}

/// Refuses a name that matches only devices which no VM can ever get. A disk can be unmounted, and a program can end.
fn refuse_needed(state: &State, selector: &Selector) -> Result<()> {
    let is_lasting = |it: &Refusal| matches!(it, Refusal::Hub | Refusal::NetworkAdapter | Refusal::Ups);
    let refusals = matches(state, selector).map(|(node, it)| Some((node, it.refusal.filter(is_lasting)?)));
    match refusals.collect::<Option<Vec<_>>>().as_deref() {
        Some([(node, refusal), ..]) => {
            let (node, reason) = (&node.name, refusal.message().worded());
            Err(Failure::new(
                Code::WrongState,
                format!("Holm does not take this device from node {node}, because {reason}"),
            )
            .hint("choose another device from `holm usb list`"))
        }
        _ => Ok(()),
    }
}

/// The reasons why a VM would not get `device`, as of the nodes' latest reports.
pub fn warnings(state: &State, device: &UsbDevice) -> Vec<String> {
    let (name, mut warnings) = (&device.name, Vec::new());
    let nodes = device.selector.ports.iter().filter_map(|port| Some(port.split_once('=')?.0));
    let unknown = nodes.filter(|node| state.nodes.values().all(|it| it.name != *node));
    warnings.extend(
        unknown.map(|node| {
            format!("USB device `{name}` has a port for `{node}`, which is not the name of a node")
        }),
    );
    if matches(state, &device.selector).next().is_none() {
        warnings.push(format!(
            "no node has a device that matches `{name}` now. Plug it in, or check `holm usb list`"
        ));
    }
    for node in state.nodes.values() {
        let found = match device.selector.on(&node.name).choose(usb::plugged(node)) {
            Ok(found) => found,
            Err(Attachment::Missing) => continue,
            Err(_) => {
                warnings.push(codes::usb_ambiguous(name, &node.name).worded());
                continue;
            }
        };
        warnings.extend(found.refusal.map(|it| codes::usb_refused(name, &node.name, &it.message()).worded()));
        let others = state
            .usb_devices
            .values()
            .filter(|it| it.name != *name && it.selector.on(&node.name).matches(found));
        warnings.extend(others.map(|other| {
            format!(
                "`{name}` and `{}` are the same device on node {}, and only one VM can get it",
                other.name, node.name
            )
        }));
    }
    warnings
}

/// The warnings after `vm` has got the devices `added`.
pub fn assignment_warnings(state: &State, vm: &Vm, added: &[String]) -> Vec<String> {
    let node = vm.claim.as_ref().and_then(|claim| state.nodes.get(&claim.node));
    let has_controller = vm.spec.has_screen && usb::run_of(state, vm).is_none()
        || usb::run_of(state, vm).is_some_and(|run| run.controller != usb::Controller::Unknown);
    let mut found = Vec::new();
    for device in usb::devices_of(state, vm).filter(|device| added.contains(&device.name)) {
        let name = &device.name;
        if usb::attachment(state, vm, device).is_some() && !has_controller {
            found.push(codes::usb_at_next_start(name, &qualified_name(&vm.project, &vm.name)).worded());
        }
        let Some(node) = node else { continue };
        let obstacle = match device.selector.on(&node.name).choose(usb::plugged(node)) {
            Ok(plugged) => plugged.refusal.map(|it| codes::usb_refused(name, &node.name, &it.message())),
            Err(Attachment::Missing) => Some(codes::usb_missing(name, &node.name)),
            Err(_) => Some(codes::usb_ambiguous(name, &node.name)),
        };
        found.extend(obstacle.map(|it| it.worded()));
    }
    found
}
