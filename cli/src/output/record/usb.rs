//! USB devices.

use holm_api::{UsbDevice, UsbEntry, VmUsbDevice};

use super::{Record, field, optional, project};
use crate::in_cell::verbatim;
use crate::output::table;
use crate::output::text::Now;

impl Record for UsbEntry {
    const COLUMNS: &'static [&'static str] =
        &["NODE", "PORT", "ID", "SERIAL", "PRODUCT", "NAME", "VM", "STATE"];

    fn name(&self) -> String {
        self.name
            .clone()
            .or_else(|| Some(format!("{}={}", self.node.as_ref()?, self.port.as_ref()?)))
            .unwrap_or_default()
    }

    fn row(&self, _: Now) -> Vec<String> {
        let Self { node, port, usb_id, serial, product, name, vm, state, reason, project } = self;
        let name = name.as_ref().zip(project.as_ref()).map(|(name, project)| match project.as_str() {
            "default" => name.clone(),
            _ => format!("{name} ({project})"),
        });
        let state =
            reason.as_ref().map_or(state.in_words().to_owned(), |it| format!("{}: {it}", state.in_words()));
        let cells = [node, port, usb_id, serial, product, &name, vm]
            .map(|cell| cell.as_deref().map(verbatim).unwrap_or_default());
        cells.into_iter().chain([state]).collect()
    }

    fn detail(&self, now: Now) -> String {
        self.row(now).join(" ")
    }
}

impl Record for UsbDevice {
    const COLUMNS: &'static [&'static str] = &["NAME", "VM", "NODES"];

    name_from_field!();

    fn row(&self, _: Now) -> Vec<String> {
        vec![self.name.clone(), self.vm.clone().unwrap_or_default(), self.nodes.join(", ")]
    }

    fn detail(&self, now: Now) -> String {
        table::fields(&[
            field("Name", &self.name),
            project(&self.project),
            optional("Id", self.usb_id.as_ref()),
            optional("Serial", self.serial.as_deref().map(verbatim)),
            field("Ports", self.ports.join(", ")),
            field("Optional", if self.optional { "yes" } else { "no" }),
            field("VM", self.vm.as_deref().unwrap_or("none")),
            field(
                "Available on",
                if self.nodes.is_empty() { "no node".to_owned() } else { self.nodes.join(", ") },
            ),
            field("Created", format!("{} ago ({})", now.age(&self.created_at), self.created_at)),
            field("Revision", self.revision),
        ])
    }
}

/// One line for each device of a VM.
pub fn of_vm(devices: &[VmUsbDevice]) -> String {
    let line = |VmUsbDevice { name, optional, state, port, message }: &VmUsbDevice| {
        let port = port.as_ref().map(|port| format!(" from port {port}")).unwrap_or_default();
        let message = message.as_ref().map(|message| format!(": {message}")).unwrap_or_default();
        format!("{name}{}, {}{port}{message}", if *optional { " (optional)" } else { "" }, state.in_words())
    };
    devices.iter().map(line).collect::<Vec<_>>().join("\n")
}
