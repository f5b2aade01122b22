//! The metrics about the resource use of this host and its VMs. Counters are the kernel's own, one per device, so they
//! continue across a restart of the daemon. Only the wait of vCPUs begins again at zero.

use std::fmt::Display;

use holm_node_base::app::App;
use holm_node_ops::usage::current::{fresh_sample, is_simulated};
use holm_vmm::usage::{Reading, Traffic};

use super::text::Text;

type Labels<'a> = Vec<(&'a str, &'a dyn Display)>;

enum Value {
    Seconds(fn(&Reading) -> Option<u64>),
    Bytes(fn(&Reading) -> Option<u64>),
    PerDevice(fn(&Reading) -> &[Traffic], fn(&Traffic) -> u64),
}

/// The end of a name, its help and its value.
type Family = (&'static str, &'static str, Value);

const CPU_WAIT: Family = (
    "cpu_wait_seconds_total",
    "Time that the vCPUs waited for the host's CPUs.",
    Value::Seconds(|of| of.cpu_wait_ms),
);
/// The families of both VMs and nodes.
const FAMILIES: [Family; 7] = [
    ("cpu_seconds_total", "Busy time of the host's CPUs.", Value::Seconds(|of| of.cpu_ms)),
    ("memory_bytes", "Host memory in use.", Value::Bytes(|of| of.memory_bytes)),
    ("disk_used_bytes", "Occupied disk space.", Value::Bytes(|of| of.disk_used_bytes)),
    ("disk_read_bytes_total", "Bytes read from disks.", Value::PerDevice(|of| &of.disks, |at| at.in_bytes)),
    (
        "disk_written_bytes_total",
        "Bytes written to disks.",
        Value::PerDevice(|of| &of.disks, |at| at.out_bytes),
    ),
    (
        "network_receive_bytes_total",
        "Bytes received.",
        Value::PerDevice(|of| &of.interfaces, |at| at.in_bytes),
    ),
    (
        "network_transmit_bytes_total",
        "Bytes transmitted.",
        Value::PerDevice(|of| &of.interfaces, |at| at.out_bytes),
    ),
];

pub fn render(text: &mut Text, app: &App) {
    let (published, sample) = (app.raft.state(), fresh_sample(app).ok());
    let state = &published.state;
    let Some(node) = state.nodes.get(&app.raft.node_id()) else { return };
    let hypervisor = if is_simulated(node) { "simulated" } else { "cloud-hypervisor" };
    let mut vms = Vec::new();
    text.family("holm_vm_info", "gauge", "1 for each VM of this node. A simulated VM has no other metrics.");
    for vm in state.vms_by_node.get(&node.id).into_iter().flatten().filter_map(|vm| state.vms.get(vm)) {
        let labels: Labels<'_> = vec![("vm", &vm.name), ("project", &vm.project), ("id", &vm.id)];
        let info: [(&str, &dyn Display); 2] = [("node", &node.name), ("hypervisor", &hypervisor)];
        text.sample("holm_vm_info", &[&labels[..], &info].concat(), 1);
        vms.extend(sample.as_ref().and_then(|sample| sample.readings.vms.get(&vm.id)).map(|of| (labels, of)));
    }
    families(text, "holm_vm", &FAMILIES, &vms);
    families(text, "holm_vm", &[CPU_WAIT], &vms);
    let Some(sample) = &sample else { return };
    let labels: Labels<'_> = vec![("node", &node.name)];
    let size = sample.readings.host_size;
    for (name, help, value) in [
        ("holm_node_cpus", "CPUs of the host.", size.cpus.map(u64::from)),
        ("holm_node_memory_size_bytes", "Memory of the host.", size.memory_bytes),
        ("holm_node_disk_size_bytes", "Size of the file system that stores the VMs.", size.disk_bytes),
    ] {
        text.family(name, "gauge", help);
        value.into_iter().for_each(|value| text.sample(name, &labels, value));
    }
    families(text, "holm_node", &FAMILIES, &[(labels, &sample.readings.host)]);
}

fn families(text: &mut Text, prefix: &str, all: &[Family], readings: &[(Labels<'_>, &Reading)]) {
    for (name, help, value) in all {
        let name = &format!("{prefix}_{name}");
        text.family(name, if matches!(value, Value::Bytes(_)) { "gauge" } else { "counter" }, help);
        for (labels, reading) in readings {
            match value {
                Value::Seconds(ms) => {
                    ms(reading).into_iter().for_each(|ms| text.sample(name, labels, ms as f64 / 1000.0))
                }
                Value::Bytes(bytes) => {
                    bytes(reading).into_iter().for_each(|bytes| text.sample(name, labels, bytes))
                }
                Value::PerDevice(devices, bytes) => {
                    for traffic in devices(reading) {
                        let mut labels = labels.clone();
                        if !traffic.device.is_empty() {
                            labels.push(("device", &traffic.device));
                        }
                        text.sample(name, &labels, bytes(traffic));
                    }
                }
            }
        }
    }
}
