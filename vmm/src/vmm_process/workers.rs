//! The worker threads of Cloud Hypervisor's virtio devices. Pure.
//!
//! A worker that meets an error logs a warning and ends. There is no event, and `vm.info` does not change. The guest's next
//! reset of the device starts new workers without a line in the log, so only the list of threads shows a recovery.

use std::collections::BTreeMap;

use serde_json::Value;

use super::config::NET_PREFIX;

/// Linux keeps this many bytes of a thread's name.
const THREAD_NAME_BYTES: usize = 15;
const TRANSPORT_PREFIX: &str = "_virtio-pci-";

/// The end of a worker, according to the log.
#[derive(Debug, PartialEq, Eq)]
pub struct Death<'a> {
    /// The whole line, whose time distinguishes it from other deaths of the worker.
    pub line: &'a str,
    pub cause: &'a str,
}

/// The latest death of each worker. A device that could not be activated counts as the death of its first worker.
pub fn deaths(log: &str) -> BTreeMap<String, Death<'_>> {
    log.lines().filter_map(death).collect()
}

fn death(line: &str) -> Option<(String, Death<'_>)> {
    let (before, _) = line.split_once("). Setting device status to 'NEEDS_RESET'")?;
    let (name, cause) = before.split_once("Corrupted request detected (")?.1.split_once(": ")?;
    let worker = match name.strip_prefix(TRANSPORT_PREFIX) {
        Some(id) if id.starts_with(NET_PREFIX) => format!("{id}_qp0"),
        Some(id) if !id.starts_with('_') => format!("{id}_q0"),
        id => id.unwrap_or(name).to_owned(),
    };
    Some((worker, Death { line, cause }))
}

/// The id of the device that `worker` serves.
pub fn device_of(worker: &str) -> &str {
    let is_queue = |suffix: &str| ["q", "qp", "ctrl"].contains(&suffix.trim_end_matches(char::is_numeric));
    worker.rsplit_once('_').filter(|(_, suffix)| is_queue(suffix)).map_or(worker, |(device, _)| device)
}

/// The workers of the disks and interfaces in the configuration of `vm.info`.
pub fn configured(config: &Value) -> Vec<String> {
    let mut workers = Vec::new();
    for (kind, suffix, queues_per_worker) in [("disks", "q", 1), ("net", "qp", 2)] {
        for device in config[kind].as_array().into_iter().flatten() {
            let id = device["id"].as_str().unwrap_or_default();
            let count = device["num_queues"].as_u64().map_or(1, |queues| queues / queues_per_worker);
            workers.extend((0..count).map(|number| format!("{id}_{suffix}{number}")));
            workers.extend((kind == "net").then(|| format!("{id}_ctrl")));
        }
    }
    workers
}

/// Whether `worker` is among `threads`. Long names are cut, so all `configured` workers with the same beginning must be there.
pub fn runs(worker: &str, configured: &[String], threads: &[String]) -> bool {
    fn cut(name: &str) -> &str {
        name.get(..THREAD_NAME_BYTES).unwrap_or(name)
    }
    let count = |names: &[String]| names.iter().filter(|name| cut(name) == cut(worker)).count();
    count(threads) >= count(configured).max(1)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn each_death_is_traced_to_its_device() {
        for (name, worker, device) in [
            ("net-0_qp3", "net-0_qp3", "net-0"),
            ("net-525400000001_ctrl", "net-525400000001_ctrl", "net-525400000001"),
            ("root_q0", "root_q0", "root"),
            ("__rng", "__rng", "__rng"),
            ("_vsock1", "_vsock1", "_vsock1"),
            ("_virtio-pci-net-0", "net-0_qp0", "net-0"),
            ("_virtio-pci-seed", "seed_q0", "seed"),
            ("_virtio-pci-__balloon", "__balloon", "__balloon"),
        ] {
            let line = format!(
                "cloud-hypervisor: 1.5s: <a> WARN:lib.rs:87 -- Corrupted request detected ({name}: failed: Io(5)). \
                 Setting device status to 'NEEDS_RESET' and stopping processing queues until reset."
            );
            assert_eq!(
                death(&line),
                Some((worker.to_owned(), Death { line: &line, cause: "failed: Io(5)" }))
            );
            assert_eq!(device_of(worker), device);
        }
    }

    #[test]
    fn workers_with_long_names_are_counted() {
        let nets = json!([{"id": "net-0", "num_queues": 4}, {"id": "net-525400000001", "num_queues": 4}]);
        let configured = configured(&json!({"net": nets}));
        let mut threads =
            ["net-0_qp1", "net-52540000000", "net-52540000000", "net-52540000000"].map(String::from).to_vec();
        assert!(!runs("net-0_qp0", &configured, &threads));
        assert!(runs("net-0_qp1", &configured, &threads));
        assert!(runs("net-525400000001_qp1", &configured, &threads));
        threads.pop();
        assert!(!runs("net-525400000001_qp1", &configured, &threads));
    }
}
