//! Validates every form of seed against cloud-init's own schema. `HOLM_CLOUD_INIT` can name the folder of its Python package.

use std::path::PathBuf;
use std::process::Command;

use super::tests::nic;
use super::*;

const PYTHON: &str = "/usr/bin/python3";
const VALIDATE: &str = "import json, sys, jsonschema
validator = jsonschema.Draft7Validator(json.load(open(sys.argv[1])))
for config in sys.argv[2:]:
    validator.validate(json.loads(config))";

fn schema() -> Result<PathBuf, String> {
    let package =
        std::env::var("HOLM_CLOUD_INIT").unwrap_or("/usr/lib/python3/dist-packages/cloudinit".into());
    let schema = PathBuf::from(package).join("config/schemas/schema-network-config-v2.json");
    if !schema.is_file() {
        return Err(format!("cloud-init is not installed with {}", schema.display()));
    }
    let imported = Command::new(PYTHON).args(["-c", "import jsonschema"]).output();
    imported
        .is_ok_and(|output| output.status.success())
        .then_some(schema)
        .ok_or("python3-jsonschema is not installed".into())
}

/// A seed without an interface, and one with each kind of interface.
fn network_configs() -> Vec<String> {
    let address =
        |gateway, dns| Some(StaticAddress { ip: Ipv4Addr::new(192, 0, 2, 9), prefix_len: 24, gateway, dns });
    let router = Ipv4Addr::new(192, 0, 2, 1);
    let nics = [nic(1, None), nic(2, address(None, vec![])), nic(3, address(Some(router), vec![router]))];
    let macs: Vec<_> = (1..=4).map(|number| (number, nic(number, None).mac)).collect();
    let seeds = [(vec![], false), (macs.clone(), false), (macs, true)];
    let config = |(macs, sends_mac_to_dhcp)| {
        let Files(files) =
            files(&Seed { macs, sends_mac_to_dhcp, ..Seed::default() }, VmId::default(), "web", &nics);
        files.into_iter().find(|(name, _)| *name == "network-config").unwrap().1
    };
    seeds.map(config).into()
}

#[test]
fn every_seed_passes_the_schema_of_cloud_init() {
    let schema = match schema() {
        Ok(schema) => schema,
        Err(why) => return holm_testing::skip("the schema of cloud-init", why),
    };
    let validate = |configs: &[String]| {
        Command::new(PYTHON).args(["-c", VALIDATE]).arg(&schema).args(configs).output().unwrap()
    };
    let output = validate(&network_configs());
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    assert!(
        !validate(&[network_configs()[1].replace("\"true\"", "true")]).status.success(),
        "a boolean is refused"
    );
}
