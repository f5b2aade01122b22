//! Settings as they are written, read and refused.

use std::os::unix::fs::MetadataExt;

use super::*;

fn config(listen: &str) -> Config {
    let listen = |port: u16| Listen { listen: format!("{listen}:{port}").parse().unwrap(), advertise: None };
    Config {
        name: "node1".into(),
        peer: listen(7461),
        api: listen(7460),
        run_dir: default_run_dir(),
        insecure: false,
        hypervisor: HypervisorConfig::default(),
        inventory: InventoryConfig::default(),
        cpu: CpuConfig::default(),
        networks: NetworksConfig::default(),
        pci: Vec::new(),
        web: Default::default(),
        updates: Default::default(),
        reboot: RebootConfig::default(),
        shutdown: Default::default(),
        ups: None,
        log: LogConfig::default(),
    }
}

#[test]
fn loopback_needs_no_permission_and_anything_else_does() {
    assert!(config("127.0.0.1").check(false).is_ok());
    assert!(config("[::1]").check(false).is_ok());
    assert!(matches!(config("10.0.0.1").check(false), Err(Error::Insecure { field: "peer", .. })));
    let insecure = Config { insecure: true, ..config("10.0.0.1") };
    assert!(insecure.check(false).is_ok());
    assert!(config("10.0.0.1").check(true).is_ok(), "a closed cluster asks for credentials everywhere");
}

#[test]
fn an_address_nobody_can_reach_is_not_advertised() {
    let any = Config { insecure: true, ..config("0.0.0.0") };
    assert!(matches!(any.check(false), Err(Error::Unreachable { field: "peer", .. })));
}

#[test]
fn a_ratio_that_makes_no_sense_is_refused_by_its_name() {
    for ratio in [0.0, -1.0, f64::NAN, f64::INFINITY] {
        let mut bad = config("127.0.0.1");
        bad.inventory.ram_allocation_ratio = ratio;
        let field = "inventory.ram_allocation_ratio";
        assert!(matches!(bad.check(false), Err(Error::Invalid { field: named, .. }) if named == field));
    }
}

#[test]
fn dedicated_cpus_and_pci_devices_are_validated() {
    let pci = PciConfig { alias: "gpu".into(), vendor: Some("10de".into()), product: None, address: None };
    let with = |pci: PciConfig, dedicated: &str| {
        let cpu = CpuConfig { dedicated: dedicated.into() };
        Config { pci: vec![pci], cpu, ..config("127.0.0.1") }.check(false)
    };
    assert!(with(pci.clone(), "0-3,7").is_ok());
    for (bad, dedicated, named) in [
        (PciConfig { alias: "g:1".into(), ..pci.clone() }, "", "pci"),
        (PciConfig { vendor: Some("0x10de".into()), ..pci.clone() }, "", "pci"),
        (PciConfig { vendor: None, ..pci.clone() }, "", "pci"),
        (pci, "four", "cpu.dedicated"),
    ] {
        assert!(matches!(with(bad, dedicated), Err(Error::Invalid { field, .. }) if field == named));
    }
}

#[test]
fn written_settings_read_back_and_unknown_keys_are_refused() {
    let dir = tempfile::tempdir().unwrap();
    let written = config("127.0.0.1");
    written.write(dir.path()).unwrap();
    assert_eq!(Config::read(dir.path()).unwrap(), written);
    let path = dir.path().join(FILE);
    let text = std::fs::read_to_string(&path).unwrap();
    std::fs::write(&path, format!("colour = 1\n{text}")).unwrap();
    assert!(matches!(Config::read(dir.path()), Err(Error::Parse { .. })));
}

#[test]
fn only_the_owner_reads_a_new_file() {
    let dir = tempfile::tempdir().unwrap();
    config("127.0.0.1").write(dir.path()).unwrap();
    assert_eq!(dir.path().join(FILE).metadata().unwrap().mode() & 0o777, 0o600);
}

#[test]
fn a_file_of_another_encoding_is_named_as_such() {
    let dir = tempfile::tempdir().unwrap();
    let written = config("127.0.0.1");
    written.write(dir.path()).unwrap();
    let path = dir.path().join(FILE);
    let text = std::fs::read_to_string(&path).unwrap();
    let windows = format!("\u{feff}{}", text.replace('\n', "\r\n"));
    std::fs::write(&path, &windows).unwrap();
    assert_eq!(Config::read(dir.path()).unwrap(), written);
    let little = |text: &str| text.encode_utf16().flat_map(u16::to_le_bytes).collect::<Vec<u8>>();
    let big = windows.encode_utf16().flat_map(u16::to_be_bytes).collect();
    for utf16 in [little(&windows), big, little(&text)] {
        std::fs::write(&path, utf16).unwrap();
        let refusal = Config::read(dir.path()).unwrap_err().to_string();
        assert!(
            refusal.contains("is written in UTF-16") && refusal.contains("save it as UTF-8"),
            "{refusal}"
        );
    }
    std::fs::write(&path, b"name = \"b\xfcro\"\n").unwrap();
    let refusal = Config::read(dir.path()).unwrap_err().to_string();
    assert!(refusal.contains("an encoding other than UTF-8"), "{refusal}");
}

#[test]
fn web_listener_needs_a_closed_cluster_and_complete_settings() {
    let check = |web: &str, is_closed| {
        let config = Config { web: toml::from_str(web).unwrap(), ..config("127.0.0.1") };
        config.check(is_closed).map_err(|error| error.to_string())
    };
    assert_eq!(check("listen = '0.0.0.0:443'\ncertificate = 'a'\nkey = 'b'", true), Ok(()));
    for (web, error) in [
        ("listen = '0.0.0.0:443'", "`web.listen` in holmd.toml exposes an open cluster"),
        ("listen = '127.0.0.1:7460'", "`web.listen` in holmd.toml is the same as"),
        ("certificate = 'a'\nkey = 'b'", "`web.listen` in holmd.toml is missing"),
        ("listen = '127.0.0.1:443'\ncertificate = 'a'", "`web.key` in holmd.toml is missing"),
        ("listen = '127.0.0.1:443'\nkey = 'b'", "`web.certificate` in holmd.toml is missing"),
    ] {
        assert!(check(web, false).unwrap_err().starts_with(error), "{web}");
    }
}
