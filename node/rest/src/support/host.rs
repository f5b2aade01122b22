//! The files of a support bundle that come from one host. They include nothing that a guest has printed or stored.

use std::fs::File;
use std::io::{Read, Seek, SeekFrom};
use std::path::Path;
use std::time::Duration;

use holm_model::vm::Vm;
use holm_node_base::app::Shared;
use holm_node_base::diagnostics::host_logs::{self, printable, whole_lines};
use holm_node_base::diagnostics::redact::Redactor;

use crate::cluster::health::own_health;

/// With these limits, a node's files fit into one response.
const VM_LOG_BYTES: u64 = 8 << 10;
const VMS_MAX: usize = 50;
const STORAGE_TIMEOUT: Duration = Duration::from_secs(5);

pub async fn collect(app: &Shared) -> std::collections::BTreeMap<String, String> {
    let health = serde_json::to_string_pretty(&own_health(app).await).expect("the health is plain data");
    let mut files = vec![
        ("health.json".to_owned(), health),
        ("holmd.toml".to_owned(), app.settings.get().cloned().unwrap_or_default()),
        ("holmd.log".to_owned(), holm_node_base::diagnostics::log::recent()),
    ];
    files.extend(host_logs::collect().await);
    let (published, root, node) = (app.raft.state(), app.hypervisor.vm_root().to_owned(), app.raft.node_id());
    let read_logs =
        holm_vmm::task::spawn_blocking(move || vm_logs(&root, published.state.vms_on(node).collect()));
    match tokio::time::timeout(STORAGE_TIMEOUT, read_logs).await {
        Ok(Ok(logs)) => files.extend(logs),
        _ => files.push((
            "vms.txt".to_owned(),
            "The storage of the VMs did not respond, so their logs are missing.\n".to_owned(),
        )),
    }
    files.into_iter().map(|(name, text)| (name, printable(&text))).collect()
}

/// The logs of the shim and the VMM, first of the VMs that have a fault.
fn vm_logs(root: &Path, mut vms: Vec<&Vm>) -> Vec<(String, String)> {
    vms.sort_by_key(|vm| vm.fault.is_none());
    let mut logs = Vec::new();
    for vm in vms.into_iter().take(VMS_MAX) {
        // Cloud Hypervisor may quote its configuration.
        let redactor = Redactor::of(vm.spec.cmdline.as_deref());
        for name in ["shim.log", "vmm.log"] {
            let text = tail(&root.join(vm.id.to_string()).join(name)).ok().filter(|text| !text.is_empty());
            logs.extend(text.map(|text| (format!("vms/{}/{name}", vm.id), redactor.redact(&text))));
        }
    }
    logs
}

fn tail(path: &Path) -> std::io::Result<String> {
    let (mut file, mut bytes) = (File::open(path)?, Vec::new());
    let start = file.metadata()?.len().saturating_sub(VM_LOG_BYTES);
    file.seek(SeekFrom::Start(start))?;
    file.take(VM_LOG_BYTES).read_to_end(&mut bytes)?;
    Ok(whole_lines(&bytes, start > 0))
}
