//! USB devices and SMBIOS identities, with simulated guests and a directory in place of sysfs.

use std::fs;
use std::os::unix::fs::symlink;

use serde_json::{Value, json};

use crate::cluster::Cluster;
use crate::lost_disks::until;

/// All nodes see the same devices.
fn site(nodes: u8) -> Option<Cluster> {
    let mut site = Cluster::down()?;
    fs::create_dir_all(site.path("sys/bus/usb/devices")).unwrap();
    site.variables.push(("HOLMD_USB_SYSFS", site.path("sys").display().to_string()));
    plug(&site, 1, "04b8:0e15", "00");
    plug(&site, 2, "05e3:0610", "09");
    site.good(&format!("dev up --nodes {nodes} --hypervisor simulated"));
    fs::write(site.path("disk"), [1; 4096]).unwrap();
    site.good("image import @/disk --property holm:shared=true");
    until("the nodes have reported", || site.list("usb list").len() == 2 * usize::from(nodes));
    Some(site)
}

fn plug(site: &Cluster, port: u8, id: &str, class: &str) {
    let dir = site.path(&format!("sys/devices/0000:00:14.0/usb1/1-{port}"));
    fs::create_dir_all(&dir).unwrap();
    let texts = [("idVendor", &id[..4]), ("idProduct", &id[5..]), ("bDeviceClass", class), ("speed", "12")];
    for (name, text) in texts.into_iter().chain([("product", "Till\x1b[2J\nprinter")]) {
        fs::write(dir.join(name), text).unwrap();
    }
    symlink(dir, site.path(&format!("sys/bus/usb/devices/1-{port}"))).unwrap();
}

fn unplug(site: &Cluster, port: u8) {
    fs::remove_file(site.path(&format!("sys/bus/usb/devices/1-{port}"))).unwrap();
}

fn until_printer_is(site: &Cluster, state: &str) {
    until(state, || site.json("vm show till")["usb"][0]["state"] == state);
}

fn has_problem(site: &Cluster) -> bool {
    String::from_utf8_lossy(&site.run("check").stdout).contains("till has a problem with a USB device")
}

fn hardware(site: &Cluster, vm: &str) -> Value {
    let vm = site.json(&format!("vm show {vm}"));
    json!([vm["usb"][0]["name"], vm["smbios"]["serial"]])
}

#[test]
fn device_is_named_assigned_and_followed() {
    let Some(site) = site(1) else { return };
    assert!(site.good("usb list").contains("Till?[2J?printer"));
    site.bad("usb create hub --id 05e3:0610", &["it is a hub"]);
    site.bad("usb create printer --id 4b8", &["04b8:0e15"]);
    site.good("usb create printer --id 04B8:0E15");
    site.good("vm create till --image disk --memory 64M");
    assert!(site.warnings("vm set till --usb printer").contains("holm vm reboot till"));
    until_printer_is(&site, "needs-restart");
    site.good("vm reboot till");
    until_printer_is(&site, "simulated");
    site.bad("vm create other --image disk --memory 64M --usb printer", &["--remove-usb printer"]);
    site.bad("usb delete printer", &["till"]);

    unplug(&site, 1);
    until("the absence is a problem", || has_problem(&site));
    site.good("vm reboot till");
    site.good("usb create printer --id 04b8:0e15 --optional --replace");
    until("the absence is no problem", || !has_problem(&site));
    plug(&site, 3, "04b8:0e15", "00");
    plug(&site, 4, "04b8:0e15", "00");
    until("the equal devices are a problem", || has_problem(&site));
    site.good("usb create printer --port 0000:00:14.0/4 --replace");
    until_printer_is(&site, "simulated");
    site.good("vm set till --remove-usb printer");
    site.good("usb delete printer");
}

#[test]
fn only_the_original_keeps_the_device_and_the_identity() {
    let Some(site) = site(2) else { return };
    let (both, neither) = (json!(["printer", "A1"]), json!([null, null]));
    site.good("usb create printer --id 04b8:0e15");
    site.good("vm create till --image disk --memory 64M --usb printer --smbios serial=A1");
    until_printer_is(&site, "simulated");
    site.bad("vm migrate till", &["printer", "--cold"]);
    let node = site.json("vm show till")["node"].as_str().unwrap().to_owned();
    site.good(&format!("usb create printer --port {node}=0000:00:14.0/1 --replace"));
    assert!(site.warnings("vm migrate till --cold").contains("does not get its USB device `printer`"));
    site.good("usb create printer --id 04b8:0e15 --replace");
    until_printer_is(&site, "simulated");
    site.bad("vm create other --image disk --memory 64M --smbios serial=A1", &["till", "already"]);

    let warnings = site.warnings("vm clone till clone");
    assert!(warnings.contains("printer") && warnings.contains("SMBIOS"), "{warnings}");
    fs::create_dir(site.path("out")).unwrap();
    site.good("vm backup till --to @/out");
    let backup = fs::read_dir(site.path("out/till")).unwrap().next().unwrap().unwrap().path();
    site.good(&format!("vm restore {} --name copy", backup.display()));
    assert_eq!([hardware(&site, "clone"), hardware(&site, "copy")], [neither.clone(), neither.clone()]);

    site.good("vm delete till --purge");
    site.good(&format!("vm restore {}", backup.display()));
    assert_eq!(hardware(&site, "till"), both);
    site.good("vm delete till");
    site.good("vm set clone --usb printer --smbios serial=A1");
    assert!(site.warnings("trash restore till").contains("printer"));
    assert_eq!([hardware(&site, "till"), hardware(&site, "clone")], [neither, both]);
}

#[test]
fn one_site_file_names_the_devices_of_each_shop() {
    let Some(site) = site(1) else { return };
    let write = |usb: &str| {
        let devices = "usb_devices: [{name: printer, id: '${id}', ports: ['${port}']}]";
        let vm = format!("{{name: till, image: disk, memory: 64M, smbios: {{serial: A1}}, usb: [{usb}]}}");
        let file =
            format!("version: 1\nname: shop\nvariables: {{id: '', port: ''}}\n{devices}\nvms: [{vm}]\n");
        fs::write(site.path("site.yaml"), file).unwrap();
    };
    write("");
    site.bad("apply -f @/site.yaml", &["line 4"]);
    site.good("apply -f @/site.yaml --set id=04b8:0e15");
    write("printer");
    let by_port = "-f @/site.yaml --set port=0000:00:14.0/1";
    site.bad(&format!("apply {by_port}"), &["--allow-restart"]);
    let warnings = site.warnings(&format!("apply {by_port} --allow-restart"));
    assert!(!warnings.contains("holm vm reboot"), "{warnings}");
    until_printer_is(&site, "simulated");
    assert_eq!(site.good(&format!("diff {by_port} --exit-code")), "");
    fs::write(site.path("export.yaml"), site.good("export")).unwrap();
    assert_eq!(site.good("diff -f @/export.yaml --exit-code"), "");
    assert_eq!(hardware(&site, "till"), json!(["printer", "A1"]));
}

#[test]
fn site_file_takes_nothing_from_others() {
    let Some(site) = site(1) else { return };
    let write =
        |rest: &str| fs::write(site.path("site.yaml"), format!("version: 1\nname: shop\n{rest}\n")).unwrap();
    site.good("project create other");
    site.good("usb create printer --id 04b8:0e15 --project other");
    write("usb_devices: [{name: printer, id: '04b8:0e15'}]");
    site.bad("apply -f @/site.yaml", &["another project"]);
    assert!(site.warnings("usb create printer --id 04b8:0e15 --replace").contains("from project `other`"));

    site.good("vm create other --image disk --memory 64M --smbios serial=B2");
    write("vms: [{name: till, image: disk, memory: 64M, usb: [printer], smbios: {serial: A1}}]");
    site.good("apply -f @/site.yaml");
    write("vms: [{name: till, image: disk, memory: 64M, smbios: {serial: B2}}]");
    site.bad("apply -f @/site.yaml", &["`other` already has"]);
    assert_eq!(hardware(&site, "till"), json!(["printer", "A1"]));
}
