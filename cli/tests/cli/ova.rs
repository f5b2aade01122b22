//! An OVA becomes one image per disk, and the printed command creates its VM.

use std::fs;
use std::process::Command;

use serde_json::Value;

use crate::cluster::Cluster;
use crate::dev::Dev;

const DESCRIPTION: &str = r#"<Envelope><References><File ovf:id="f1" ovf:href="system.img"/><File ovf:id="f2" ovf:href="data.img"/>
    </References><Disk ovf:fileRef="f1"/><Disk ovf:fileRef="f2"/><VirtualSystem><Item>
    <rasd:AllocationUnits>MegaBytes</rasd:AllocationUnits><rasd:ResourceType>4</rasd:ResourceType>
    <rasd:VirtualQuantity>96</rasd:VirtualQuantity></Item></VirtualSystem></Envelope>"#;

#[test]
fn printed_command_creates_the_vm_with_the_data_of_all_disks() {
    let Some(dev) = Dev::new() else { return };
    dev.good(&["dev", "up", "--nodes", "1", "--hypervisor", "simulated"]);
    let directory = tempfile::tempdir().unwrap();
    let path = |name: &str| directory.path().join(name).to_str().unwrap().to_owned();
    fs::write(path("shop.ovf"), DESCRIPTION).unwrap();
    fs::write(path("system.img"), vec![1; 1 << 20]).unwrap();
    fs::write(path("data.img"), vec![2; 1 << 20]).unwrap();
    let tar = ["-cf", "shop.ova", "shop.ovf", "data.img", "system.img"];
    assert!(Command::new("tar").args(tar).current_dir(&directory).status().unwrap().success());

    dev.good(&["image", "import", &path("system.img"), "--name", "taken-disk2"]);
    assert!(dev.bad(&["image", "import", &path("shop.ova"), "--name", "taken"]).contains("taken-disk2"));
    dev.bad(&["image", "show", "taken"]);

    let printed = dev.good(&["image", "import", &path("shop.ova")]);
    dev.good(&["volume", "create", "unused", "--image", "taken-disk2"]);
    assert!(dev.bad(&["image", "delete", "taken-disk2"]).contains("volume unused"));
    for command in printed.lines().find(|line| line.contains("holm vm create")).unwrap().split("&&") {
        dev.good(&command.split_whitespace().skip(1).collect::<Vec<_>>());
    }
    let show =
        |noun, name| serde_json::from_str::<Value>(&dev.good(&[noun, "show", name, "-o", "json"])).unwrap();
    assert_eq!(show("vm", "shop")["flavor"]["memory_mib"], 96);
    let (node, volume) = (dev.nodes().remove(0), show("volume", "shop-disk2"));
    let file =
        format!("{}/vms/volumes/{}.img", node["data_dir"].as_str().unwrap(), volume["id"].as_str().unwrap());
    let mut begin = [0; 4];
    std::io::Read::read_exact(&mut fs::File::open(&file).unwrap(), &mut begin).unwrap();
    assert_eq!((begin, fs::metadata(&file).unwrap().len()), ([2; 4], 1 << 30));
}

#[test]
fn ova_with_one_disk_is_its_own_image_and_prints_the_command_for_its_vm() {
    let Some(site) = Cluster::down() else { return };
    site.good("dev up --nodes 1 --hypervisor simulated");
    let interface =
        "<Item><ResourceType>10</ResourceType><Address>00:50:56:00:00:01</Address></Item></VirtualSystem>";
    let description = DESCRIPTION
        .replace(r#"<Disk ovf:fileRef="f2"/>"#, r#"<Disk ovf:capacity="2147483648"/>"#)
        .replace("</VirtualSystem>", interface);
    fs::write(site.path("shop.ovf"), description).unwrap();
    fs::write(site.path("system.img"), vec![1; 1 << 20]).unwrap();
    let tar = ["-cf", "shop.ova", "shop.ovf", "system.img"];
    assert!(Command::new("tar").args(tar).current_dir(&site.dir).status().unwrap().success());

    site.create_as_printed(&site.good("image import @/shop.ova"));
    assert_eq!(site.json("image show shop")["disk"]["packed"], "ova");
    let vm = site.json("vm show shop");
    assert_eq!(
        serde_json::json!([vm["ports"][0]["mac"], vm["no_seed"]]),
        serde_json::json!(["00:50:56:00:00:01", true])
    );
    assert_eq!(site.json("volume show shop-empty1")["size_gib"], 2);
    let warnings = site.warnings("vm create seeded --image shop --memory 256M");
    assert!(warnings.contains("--no-seed") && !warnings.contains("has no effect"), "{warnings}");
}

#[test]
fn ova_with_one_disk_is_imported_without_its_damaged_iso() {
    let Some(site) = Cluster::down() else { return };
    site.good("dev up --nodes 1 --hypervisor simulated");
    let drive = "<Item><ResourceType>15</ResourceType><HostResource>ovf:/file/f2</HostResource></Item></VirtualSystem>";
    let description =
        DESCRIPTION.replace(r#"<Disk ovf:fileRef="f2"/>"#, "").replace("</VirtualSystem>", drive);
    fs::write(site.path("shop.ovf"), description).unwrap();
    fs::write(site.path("system.img"), vec![1; 1 << 20]).unwrap();
    fs::write(site.path("data.img"), [&[0; 0x8000][..], b"\x01CD001", &[0; 506]].concat()).unwrap();
    let tar = ["-cf", "shop.ova", "shop.ovf", "system.img", "data.img"];
    assert!(Command::new("tar").args(tar).current_dir(&site.dir).status().unwrap().success());
    assert!(site.warnings("image import @/shop.ova").contains("\"data.img\" of the OVA is not imported"));
    assert_eq!(site.good("image list -o name"), "shop\n");
}
