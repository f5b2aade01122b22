//! Values that a real daemon refuses. The error names the option that the user typed, and never the REST field.

use serde_json::Value;

use crate::dev::Dev;

const CREATE: &str = "vm create new --image debian --memory 64M";

/// A command, the beginning of its error, and a limit in the units of the command line.
const CASES: &[(&str, &str, &str)] = &[
    ("access token create ci --role reader --ttl 0s", "--ttl must be", "10 years"),
    ("node token create --ttl 31d", "--ttl must be", "30 days"),
    ("node token create --uses 9999", "--uses ", "256"),
    ("cluster policy set --lease-ttl 1s", "--lease-ttl ", "10 minutes"),
    ("cluster policy set --autostart-wait 2h", "--autostart-wait ", "1 hour"),
    ("cluster freeze --for 0s", "--for ", ""),
    ("flavor create big --memory 17T", "--memory ", "12 TiB"),
    ("flavor create big --memory 1G --disk-gib 65T", "--disk-gib ", "64 TiB"),
    ("group create g --policy anti-affinity --max-per-host 0", "--max-per-host ", ""),
    ("scheduler set --build-timeout 0s", "--build-timeout ", "1 second"),
    ("scheduler set --enable Nonsense", "--enable", ""),
    ("network create lan --subnet 10.1.2.3/16", "--subnet", ""),
    ("aggregate create a --zone a/b", "--zone", ""),
    ("node set-inventory n1 VCPU --min-unit 0", "", "--min-unit"),
    ("vm list --project a/b", "--project", ""),
    ("vm stop web --timeout 2h", "--timeout ", "1 hour"),
    ("vm set web --start-delay 2h", "--start-delay ", "1 hour"),
    ("vm log web --bytes 0", "--bytes ", ""),
    ("CREATE --vcpus 999", "--vcpus ", "254"),
    ("CREATE --az nowhere", "--az", ""),
    ("CREATE --ip nonsense", "--ip", ""),
    ("CREATE --same-host web --different-host web", "--same-host", "`web`"),
];

#[test]
fn refusals_name_the_typed_option() {
    let Some(dev) = Dev::new() else { return };
    let dir = tempfile::tempdir().expect("there is a temporary directory");
    let (image, config) = (dir.path().join("debian.raw"), dir.path().to_str().expect("the path is text"));
    let run = |line: &str| {
        let line = line.replace("CREATE", CREATE);
        let output = dev.holm_with(&line.split(' ').collect::<Vec<_>>(), &[("XDG_CONFIG_HOME", config)]);
        (output.status.code(), String::from_utf8_lossy(&output.stderr).into_owned())
    };
    std::fs::write(&image, vec![7; 1 << 20]).expect("a file can be written");
    dev.good(&["dev", "up", "--nodes", "1", "--hypervisor", "simulated"]);
    dev.good(&["image", "import", image.to_str().expect("the path is text")]);
    dev.good(&["vm", "create", "web", "--image", "debian", "--memory", "64M"]);
    let refusals = dev.good(&["access", "audit", "--refused"]);
    assert!(!refusals.contains("/v1/uploads/"), "{refusals}");

    // Only a closed cluster has tokens. The socket of a node works in both modes.
    let nodes: Value = serde_json::from_str(&dev.good(&["dev", "status", "-o", "json"])).expect("JSON");
    let socket =
        format!("--endpoint unix:{}/api.sock", nodes[0]["run_dir"].as_str().expect("a node has one"));
    assert_eq!(run(&format!("access close {socket}")).0, Some(0));

    let mut wrong = String::new();
    for (line, start, limit) in CASES {
        let (code, error) = run(&format!("{line} {socket}"));
        let (_, json) = run(&format!("{line} {socket} -o json"));
        let problem: Value = serde_json::from_str(&json).unwrap_or_else(|_| panic!("{line}: {json}"));
        let field = problem["field"].as_str().unwrap_or_else(|| panic!("{line}: {json}"));
        let names_field = error.contains("field:") || (field.contains(['_', '-']) && error.contains(field));
        if code != Some(1)
            || !error.starts_with(&format!("error: {start}"))
            || !error.contains(limit)
            || names_field
        {
            wrong += &format!("$ holm {line}\n{error}");
        }
    }
    assert!(wrong.is_empty(), "{wrong}");
    let problem: Value =
        serde_json::from_str(&run(&format!("{} {socket} -o json", CASES[0].0)).1).expect("JSON");
    assert_eq!((problem["field"].as_str(), problem["option"].as_str()), (Some("ttl_s"), Some("--ttl")));
}
