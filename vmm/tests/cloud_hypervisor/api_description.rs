//! Every request that Holm sends to Cloud Hypervisor conforms to its OpenAPI description. Cloud Hypervisor ignores
//! unknown fields, so a misspelt field would otherwise go unnoticed.
//!
//! The requests are recorded by a relay between the shim and the real VMM. `HOLM_VMM_OPENAPI` names the description,
//! which is `vmm/src/api/openapi/cloud-hypervisor.yaml` in the source of Cloud Hypervisor.

use std::collections::BTreeSet;

use holm_model::vm::{GuestProfile, StopMode};
use holm_testing::{skip, skips_without};
use holm_vmm::Hypervisor;
use holm_vmm::hypervisor::{Boot, DiskFormat, Nic, Seed, StartSpec, VcpuAffinity};
use holm_vmm::test_guest::Variant;
use serde_json::{Value, json};

use crate::hotplug::{local, reset_guest, shared, until_leaving};
use crate::migration::pair::Pair;
use crate::rig::{Rig, script};

/// Starts the real VMM on a socket of its own, and appends each request of the shim to `requests`.
const RELAY: &str = r#"#!/usr/bin/python3
import os, socket, sys
vmm, here = "VMM", os.path.dirname(sys.argv[0])
if "--version" in sys.argv:
    os.execv(vmm, sys.argv)
shim_side = socket.socket(fileno=int(sys.argv[2][3:]))
vmm_side = socket.socket(socket.AF_UNIX)
vmm_side.bind("")
vmm_side.listen()
vmm_side.set_inheritable(True)
api = socket.socket(socket.AF_UNIX)
api.connect(vmm_side.getsockname())
if os.fork():
    shim_side.close()
    os.execv(vmm, sys.argv[:2] + [f"fd={vmm_side.fileno()}"] + sys.argv[3:])
import select
shim = shim_side.accept()[0]
low, high = sorted([api.fileno(), shim.fileno()])
os.closerange(0, low), os.closerange(low + 1, high), os.closerange(high + 1, 1024)
with open(here + "/requests", "ab", buffering=0) as requests:
    while data := (source := select.select([shim, api], [], [])[0][0]).recv(65536):
        if source is shim:
            requests.write(data)
        (api if source is shim else shim).sendall(data)
"#;

/// The settings that Holm leaves out. A release that adds a default, or changes one of these, needs a decision.
const HARMLESS_DEFAULTS: &[&str] = &[
    "background_fetch_pages=true",
    "deflate_on_oom=false",
    "hugepages=false",
    "iommufd=false",
    "kvm_hint_realtime=false",
    "local=false",
    "num_queues=1",
    "num_queues=2",
    "preserve_source=false",
    "pvpanic=false",
    "queue_size=128",
    "queue_size=256",
    "sev_snp=false",
    r#"socket_type="Stream""#,
    "vfio_p2p_dma=true",
    r#"vhost_mode="Client""#,
    "vhost_user=false",
    "watchdog=false",
    "x-cpuid-overrides=[]",
];

fn description() -> Option<Value> {
    let Some(path) = std::env::var_os("HOLM_VMM_OPENAPI") else {
        skip("API description", "set HOLM_VMM_OPENAPI to the path of cloud-hypervisor.yaml");
        return None;
    };
    let text = std::fs::read_to_string(path).expect("HOLM_VMM_OPENAPI names a readable file");
    let yaml: serde_yaml_ng::Value = serde_yaml_ng::from_str(&text).expect("YAML");
    Some(serde_json::to_value(yaml).expect("JSON"))
}

/// The places in which `value` violates `schema`. Unknown and deprecated fields count, and so do other defaults.
fn violations(api: &Value, schema: &Value, value: &Value, at: &str) -> Vec<String> {
    if let Some(reference) = schema["$ref"].as_str() {
        return violations(api, api.pointer(&reference[1..]).expect(reference), value, at);
    }
    if schema["deprecated"] == true {
        return vec![at.to_owned()];
    }
    let fits = match (schema["type"].as_str(), value) {
        (Some("object"), Value::Object(fields)) => {
            let required = schema["required"].as_array().into_iter().flatten().filter_map(Value::as_str);
            let missing =
                required.filter(|name| !fields.contains_key(*name)).map(|name| format!("{at}.{name}"));
            let wrong = fields.iter().flat_map(|(name, field)| {
                violations(api, &schema["properties"][name], field, &format!("{at}.{name}"))
            });
            let defaults = schema["properties"].as_object().into_iter().flatten();
            let defaults = defaults.filter_map(|(name, it)| {
                Some(format!("{name}={}", it.get("default").filter(|_| !fields.contains_key(name))?))
            });
            let relied_on = defaults
                .filter(|it| !HARMLESS_DEFAULTS.contains(&it.as_str()))
                .map(|it| format!("{at}.{it}"));
            return missing.chain(wrong).chain(relied_on).collect();
        }
        (Some("array"), Value::Array(items)) => {
            return items.iter().flat_map(|item| violations(api, &schema["items"], item, at)).collect();
        }
        (Some("integer"), _) => value.as_i64().is_some_and(|n| n >= schema["minimum"].as_i64().unwrap_or(0)),
        (Some("string"), Value::String(_)) => {
            schema["enum"].as_array().is_none_or(|known| known.contains(value))
        }
        (Some("boolean"), Value::Bool(_)) => true,
        _ => false,
    };
    if fits { Vec::new() } else { vec![at.to_owned()] }
}

fn check(api: &Value, method: &str, call: &str, body: Option<&Value>) -> Vec<String> {
    let operation = &api["paths"][format!("/{call}")][method.to_lowercase()];
    assert!(operation.is_object(), "{method} {call} is not described");
    let schema = &operation["requestBody"]["content"]["application/json"]["schema"];
    assert_eq!(schema.is_object(), body.is_some(), "the body of {call}");
    body.map(|body| violations(api, schema, body, call)).unwrap_or_default()
}

/// Checks the recorded requests, and returns the names of their calls.
fn check_recorded(api: &Value, rig: &Rig) -> BTreeSet<String> {
    let recorded = std::fs::read_to_string(rig.path().join("requests")).expect("requests");
    let (mut rest, mut calls) = (recorded.as_str(), BTreeSet::new());
    while let Some((head, after)) = rest.split_once("\r\n\r\n") {
        let length =
            head.split_once("Content-Length: ").map_or(0, |(_, length)| length.parse().expect("length"));
        let body: Option<Value> = (length > 0).then(|| serde_json::from_str(&after[..length]).expect("JSON"));
        let (method, target) = head.split_once(" /api/v1/").expect("request line");
        let call = target.split(' ').next().expect("call");
        assert_eq!(check(api, method, call, body.as_ref()), [""; 0], "{body:?}");
        calls.insert(call.to_owned());
        rest = &after[length..];
    }
    calls
}

#[test]
fn unknown_missing_and_mistyped_fields_are_violations() {
    let Some(api) = description() else { return };
    let config = json!({
        "cpus": {"boot_vcpus": 0},
        "disks": [{"image_type": "raw", "num_queue": 2}],
        "balloon": {"size": "0"},
        "payload": {},
    });
    let mut found = check(&api, "PUT", "vm.create", Some(&config));
    assert!(found.contains(&"vm.create.cpus.nested=false".to_owned()), "{found:?}");
    found.retain(|it| !it.contains('='));
    found.sort();
    let places = ["balloon.size", "cpus.boot_vcpus", "cpus.max_vcpus", "disks.image_type", "disks.num_queue"];
    assert_eq!(found, places.map(|place| format!("vm.create.{place}")));
}

#[tokio::test]
async fn every_request_conforms_to_the_description() {
    const TEST: &str = "requests to the VMM";
    let Some(api) = description() else { return };
    let vmm = match holm_vmm::cloud_hypervisor::detect(None).await {
        Ok(vmm) => vmm,
        Err(reason) => return skip(TEST, reason),
    };
    if skips_without(TEST, &["/usr/bin/python3"]) {
        return;
    }
    let relay = RELAY.replace("VMM", &vmm.path.to_string_lossy());
    let Some(rig) =
        Rig::fake_with(TEST, |root, settings| settings.vmm_binary = Some(script(root, "relay", &relay)))
    else {
        return;
    };
    let source = rig.path().join("disk.img");
    std::fs::write(&source, vec![1; 1 << 20]).expect("image");
    let spec = StartSpec {
        profile: GuestProfile::Current,
        vcpus: 2,
        disk_gib: 1,
        boot: Boot::Disk { source, format: DiskFormat::Raw, kernel: Some(rig.image(Variant::ResetOnInput)) },
        seed: Some(Seed::default()),
        volumes: vec![shared(&rig, "tools")],
        ..rig.spec(Variant::ResetOnInput)
    };
    let (driver, vm) = (&rig.driver, spec.vm);
    driver.start(spec.clone()).await.expect("started");
    let mut wanted = spec.hardware();
    (wanted.vcpus, wanted.memory_mib, wanted.disk_gib) = (3, 192, 2);
    wanted.local_volumes.push(local("data", 1));
    let volume = wanted.local_volumes[0].id;
    assert_eq!(driver.reconfigure(vm, wanted.clone()).await.expect("changed").obstacle, None);
    wanted.local_volumes.clear();
    let release = async {
        until_leaving(&rig, vm, volume).await;
        reset_guest(&rig, vm).await;
    };
    tokio::join!(driver.reconfigure(vm, wanted), release).0.expect("detached");
    driver.set_paused(vm, true).await.expect("paused");
    driver.stop(vm, StopMode::Graceful { timeout_s: 1 }).await.expect("stopped");

    let calls = [
        "add-disk",
        "boot",
        "create",
        "info",
        "pause",
        "power-button",
        "remove-device",
        "resize",
        "resize-disk",
        "resume",
    ];
    assert_eq!(check_recorded(&api, &rig), calls.map(|call| format!("vm.{call}")).into());
}

#[tokio::test]
async fn migration_requests_conform_to_the_description() {
    let Some(api) = description() else { return };
    let Some(pair) = Pair::writing("migration requests", "").await else { return };
    pair.transfer().await;
    for (rig, call) in [(&pair.source, "vm.send-migration"), (&pair.destination, "vm.receive-migration")] {
        let log = std::fs::read_to_string(rig.vm_dir(pair.vm).join("vmm.log")).expect("log of the stand-in");
        let (_, body) = log.lines().find_map(|line| line.split_once(call)).expect(call);
        assert_eq!(check(&api, "PUT", call, Some(&serde_json::from_str(body).expect("JSON"))), [""; 0]);
    }
}

#[tokio::test]
async fn configuration_with_every_option_conforms_to_the_description() {
    let Some(api) = description() else { return };
    let exits = "#!/bin/sh\necho cloud-hypervisor v55.0-stand-in\n";
    let Some(rig) = Rig::fake("every option of the VMM", exits).await else { return };
    let mac = "52:54:00:00:00:07".to_owned();
    let spec = StartSpec {
        profile: GuestProfile::Current,
        vcpus: 2,
        disk_gib: 1,
        hyperv: true,
        cmdline: Some("console=ttyS0".into()),
        cpu_affinity: vec![VcpuAffinity { vcpu: 0, host_cpus: vec![0] }],
        rescue: Some(Boot::Kernel { kernel: rig.image(Variant::Echo) }),
        local_volumes: vec![local("data", 1)],
        nics: vec![Nic {
            tap: "tap7".into(),
            mac,
            mtu: 1450,
            is_multi_queue: true,
            index: None,
            address: None,
        }],
        ..rig.spec(Variant::Banner)
    };
    rig.driver.start(spec.clone()).await.expect_err("the stand-in exits");
    let run = std::fs::read(rig.vm_dir(spec.vm).join("spec.json")).expect("spec.json");
    let config = &serde_json::from_slice::<Value>(&run).expect("JSON")["vm_config"];
    assert_eq!(check(&api, "PUT", "vm.create", Some(config)), [""; 0]);
    assert_eq!((&config["cpus"]["kvm_hyperv"], &config["net"][0]["num_queues"]), (&json!(true), &json!(4)));
    assert_eq!((&config["cpus"]["nested"], &config["net"][0]["offload_tso"]), (&json!(true), &json!(true)));
}
