//! Each item of an OVF description is kept, or named in a warning.

use holm_vmm::disk_image::{
    Appliance, Refusal, Role, Volume, describe_appliance, make_checked, open_appliance,
};

const FILES: &str = r#"<References><File ovf:id="f1" ovf:href="a.img"/><File ovf:id="f2" ovf:href="b.img"/>
    <File ovf:id="cd" ovf:href="tools.iso"/></References>"#;

fn item(kind: u32, name: &str, rest: &str) -> String {
    format!("<Item><r:ElementName>{name}</r:ElementName><r:ResourceType>{kind}</r:ResourceType>{rest}</Item>")
}

fn envelope(sections: &str, system: &str, hardware: &[String]) -> String {
    let hardware = format!("<VirtualHardwareSection>{}</VirtualHardwareSection>", hardware.concat());
    format!("<Envelope>{FILES}{sections}<VirtualSystem>{system}{hardware}</VirtualSystem></Envelope>")
}

fn one_disk(system: &str, hardware: &[String]) -> String {
    envelope(r#"<DiskSection><Disk ovf:diskId="d1" ovf:fileRef="f1"/></DiskSection>"#, system, hardware)
}

/// Opens the archive as an import does.
fn open(description: impl AsRef<[u8]>, files: &[&str]) -> Result<Appliance, Refusal> {
    let dir = tempfile::tempdir().unwrap();
    let (path, made) = (dir.path().join("a.ova"), dir.path().join("made"));
    let mut archive = tar::Builder::new(std::fs::File::create(&path).unwrap());
    let content = |name: &str| match name.rsplit('.').next() {
        Some("iso") => [&[0; 0x8000][..], b"\x01CD001"].concat(),
        Some("img") => vec![1; 1 << 20],
        _ => vec![1; 100],
    };
    let files = files.iter().map(|name| (*name, content(name)));
    for (name, bytes) in [("a.ovf", description.as_ref().to_vec())].into_iter().chain(files) {
        let mut header = tar::Header::new_ustar();
        header.set_size(bytes.len() as u64);
        archive.append_data(&mut header, name, &bytes[..]).unwrap();
    }
    archive.finish().unwrap();
    match make_checked(&path, &made, None) {
        Err(Refusal::SeveralDisks { .. }) => open_appliance(&path, &made, true),
        other => other.and_then(|_| describe_appliance(&path, &made)),
    }
}

fn assert_named(vm: &Appliance, reason: &str, names: &str) {
    let warnings = vm.machine.warnings();
    assert!(
        warnings.iter().any(|it| it.contains(reason) && it.ends_with(names)),
        "{reason}, {names}: {warnings:#?}"
    );
}

fn files(vm: &Appliance) -> Vec<(&str, Role)> {
    vm.disks.iter().map(|disk| (disk.file_name(), disk.role)).collect()
}

#[test]
fn single_disk_keeps_its_iso_addresses_and_windows_type() {
    let hardware = [
        item(10, "LAN", "<r:Address>00:50:56:AA:00:01</r:Address><r:Connection>VM Network</r:Connection>"),
        item(
            10,
            "Spare",
            "<r:AutomaticAllocation>false</r:AutomaticAllocation><r:Connection>dmz</r:Connection>",
        ),
        item(15, "CD 1", "<r:HostResource>ovf:/file/cd</r:HostResource>"),
        item(15, "CD 2", ""),
        item(1, "Virtual TPM", "<r:ResourceSubType>vmware.vtpm</r:ResourceSubType>"),
        item(6, "SCSI 0", ""),
        item(4242, "Flux &amp;\n capacitor", ""),
        r#"<vmw:ExtraConfig vmw:key="future.switch" vmw:value="false"/>"#.to_owned(),
    ];
    let system = r#"<OperatingSystemSection ovf:id="1" vmw:osType="windows9_64Guest"/><FutureSection/>"#;
    let vm = open(one_disk(system, &hardware), &["a.img", "tools.iso", "a.nvram"]).unwrap();
    assert_eq!(files(&vm), [("a.img", Role::Disk), ("tools.iso", Role::Cd)]);
    assert_eq!((vm.machine.is_windows, &vm.volumes[..]), (true, &[Volume::Image(1)][..]));
    let interfaces =
        vm.machine.interfaces.iter().flatten().map(|it| format!("{} {}", it.network, it.mac.unwrap()));
    assert_eq!(interfaces.collect::<Vec<_>>(), ["VM-Network 00:50:56:aa:00:01"]);
    assert_named(&vm, "no TPM", ": Virtual TPM (vmware.vtpm)");
    assert_named(&vm, "disconnected", ": Spare on dmz");
    assert_named(&vm, "devices", ": CD 2, Flux & capacitor");
    assert_named(&vm, "controllers", ": SCSI 0");
    assert_named(&vm, "files", ": a.nvram");
    assert_named(&vm, "settings", ": FutureSection, future.switch");
}

#[test]
fn uuid_of_vmware_is_offered_as_its_guest_has_seen_it() {
    let setting = r#"<vmw:Config vmw:key="uuid" vmw:value="42010203-0405-0607-0809-0a0b0c0d0e0f"/>"#;
    assert_eq!(
        open(one_disk("", &[setting.into()]), &["a.img"]).unwrap().machine.identity.to_string(),
        "uuid=03020142-0504-0706-0809-0a0b0c0d0e0f, serial=VMware-42 01 02 03 04 05 06 07-08 09 0a 0b 0c 0d 0e 0f"
    );
}

#[test]
fn darwin_is_not_windows() {
    let system = r#"<OperatingSystemSection ovf:id="2" vmw:osType="darwin64Guest"/>"#;
    assert!(!open(one_disk(system, &[]), &["a.img"]).unwrap().machine.is_windows);
}

#[test]
fn vm_has_the_default_deployment_size() {
    let sizes = r#"<DiskSection><Disk ovf:diskId="d1" ovf:fileRef="f1"/></DiskSection><DeploymentOptionSection>
        <Configuration ovf:id="tiny"/><Configuration ovf:id="usual" ovf:default="true"/></DeploymentOptionSection>"#;
    let sized = |attribute: &str, kind, name, quantity: u32| {
        let quantity = format!("<r:VirtualQuantity>{quantity}</r:VirtualQuantity>");
        item(kind, name, &quantity).replace("<Item>", &format!("<Item {attribute}>"))
    };
    let hardware = [
        sized(r#"ovf:bound="min""#, 3, "1 CPU", 1),
        sized(r#"ovf:configuration="tiny""#, 3, "2 CPUs", 2),
        sized(r#"ovf:configuration="large usual""#, 3, "4 CPUs", 4),
        sized(r#"ovf:configuration="usual""#, 4, "8 GB", 8192),
        sized("", 4, "1 GB", 1024),
    ];
    let vm = open(envelope(sizes, "", &hardware), &["a.img"]).unwrap();
    assert_eq!((vm.machine.vcpus, vm.machine.memory_mib), (Some(4), Some(8192)));
    assert_named(&vm, "other deployment sizes", ": tiny, 2 CPUs, 1 GB");
}

#[test]
fn delta_disk_is_refused() {
    for (delta, files) in [(r#"ovf:fileRef="f2""#, &["a.img", "b.img"][..]), ("", &["a.img"])] {
        let disks = format!(
            r#"<Disk ovf:diskId="d1" ovf:fileRef="f1"/><Disk ovf:diskId="d2" ovf:parentRef="d1" {delta}/>"#
        );
        let refusal = open(envelope(&disks, "", &[]), files).err().unwrap().to_string();
        assert!(refusal.contains("delta disk"), "{refusal}");
    }
}

#[test]
fn empty_disks_keep_their_sizes_and_their_order() {
    let empty = r#"<Disk ovf:diskId="e1" ovf:fileRef="" ovf:capacity="${size}" ovf:capacityAllocationUnits="byte * 2^30"/>"#;
    let property = r#"<ProductSection><Property ovf:key="size" ovf:value="5"/></ProductSection>"#;
    let disks =
        format!(r#"<Disk ovf:diskId="d1" ovf:fileRef="f1"/>{empty}<Disk ovf:diskId="d2" ovf:fileRef="f2"/>"#);
    let vm = open(envelope(&disks, property, &[]), &["b.img", "a.img"]).unwrap();
    assert_eq!(vm.volumes, [Volume::Empty { size_gib: 5 }, Volume::Image(1)]);

    let cd = [item(15, "CD", "<r:HostResource>ovf:/file/cd</r:HostResource>")];
    let vm = open(envelope(empty, property, &cd), &["tools.iso"]).unwrap();
    assert_eq!(files(&vm), [("empty", Role::Disk), ("tools.iso", Role::Cd)]);
    assert_eq!((vm.empty_root_gib, &vm.volumes[..]), (Some(5), &[Volume::Image(1)][..]));
}

#[test]
fn listed_file_that_looks_like_a_disk_does_not_replace_a_missing_one() {
    let refusal = open(one_disk("", &[]), &["b.img"]).err().unwrap().to_string();
    assert!(refusal.contains("describes the disk \"a.img\", but does not contain it"), "{refusal}");
    assert_named(&open(one_disk("", &[]), &["a.img", "b.img"]).unwrap(), "files", ": b.img");
}

#[test]
fn virtualbox_gives_its_addresses_and_cables() {
    let own = r#"<vbox:Machine><Hardware><Network><Adapter enabled="true" MACAddress="0800272AFB4E" cable="true"/>
        <Adapter enabled="false" MACAddress="080027000001"/><Adapter enabled="true" MACAddress="080027000002" cable="false"/>
        </Network></Hardware></vbox:Machine>"#;
    let nic = item(10, "Adapter", "<r:Connection>NAT</r:Connection>");
    let vm = open(one_disk(own, &[nic.clone(), nic]), &["a.img"]).unwrap();
    assert_eq!(vm.machine.interfaces.as_ref().unwrap()[0].mac, "08:00:27:2a:fb:4e".parse().ok());
    assert_named(&vm, "disconnected", "08:00:27:00:00:02");
}

#[test]
fn utf16_gives_the_same_machine_and_a_broken_description_is_reported() {
    let text = one_disk("<Name>till</Name>", &[item(3, "CPU", "\n<r:VirtualQuantity>2</r:VirtualQuantity>")]);
    let utf16: Vec<u8> = format!("\u{feff}{text}").encode_utf16().flat_map(u16::to_le_bytes).collect();
    assert_eq!(open(utf16, &["a.img"]).unwrap().machine, open(&text, &["a.img"]).unwrap().machine);
    let deep = text.replace("<Name>", &"<a>".repeat(100_000));
    for (broken, line) in [(&text[..text.len() - 40], 3), (&deep, 2)] {
        assert_named(&open(broken, &["a.img"]).unwrap(), &format!("from line {line} on"), "");
    }
}

#[test]
fn cloud_image_expects_a_seed() {
    let product = r#"<ProductSection><Property ovf:key="user-data"/></ProductSection>"#;
    assert!(open(one_disk(product, &[]), &["a.img"]).unwrap().machine.expects_seed);
    let used = [item(10, "LAN", "<r:Address>00:50:56:AA:00:01</r:Address>")];
    assert!(!open(one_disk(product, &used), &["a.img"]).unwrap().machine.expects_seed);
}

#[test]
fn each_drive_gets_a_disk_in_the_order_of_the_hardware() {
    let disks = r#"<Disk ovf:diskId="small" ovf:capacity="1"/><Disk ovf:diskId="large" ovf:capacity="2147483648"/>
        <Disk ovf:diskId="d1" ovf:fileRef="f1"/><Disk ovf:diskId="d2" ovf:fileRef="f2"/>"#;
    let drives = ["d1", "large", "small", "large"]
        .map(|id| item(17, "Disk", &format!("<r:HostResource>ovf:/disk/{id}</r:HostResource>")));
    let vm = open(envelope(disks, "", &drives), &["a.img", "b.img"]).unwrap();
    assert_eq!(files(&vm), [("a.img", Role::Disk), ("b.img", Role::Detached)]);
    assert_eq!(vm.volumes, [2, 1, 2].map(|size_gib| Volume::Empty { size_gib }));
    assert_eq!(vm.machine.warnings(), [""; 0]);
}

#[test]
fn many_disks_with_a_long_name_are_refused_without_copying_it() {
    let file = format!(r#"<File ovf:id="long" ovf:href="{}"/>"#, "a".repeat(2 << 20));
    let disks = file + &r#"<Disk fileRef="long"/>"#.repeat(80_000);
    assert!(open(envelope(&disks, "", &[]), &["a.img"]).err().unwrap().to_string().len() < 2000);
}

#[test]
fn hardware_of_a_further_vm_is_named() {
    let other = format!("<VirtualSystem>{}</VirtualSystem></Envelope>", item(3, "Second CPU", ""));
    let vm = open(one_disk("", &[]).replace("</Envelope>", &other), &["a.img"]).unwrap();
    assert_named(&vm, "other VMs", ": Second CPU");
}

#[test]
fn disks_follow_their_addresses_unless_one_is_chosen_to_boot() {
    let disks = r#"<Disk ovf:diskId="d1" ovf:fileRef="f1"/><Disk ovf:diskId="d2" ovf:fileRef="f2"/>
        <Disk ovf:diskId="e" ovf:capacity="1"/>"#;
    let controller =
        |id, bus| item(6, "SCSI", &format!("<InstanceID>{id}</InstanceID><Address>{bus}</Address>"));
    let drive = |id, parent, unit| {
        let place = format!("<Parent>{parent}</Parent><AddressOnParent>{unit}</AddressOnParent>");
        item(
            17,
            "Disk",
            &format!("<InstanceID>{id}</InstanceID><HostResource>/disk/{id}</HostResource>{place}"),
        )
    };
    let hardware =
        [controller(3, 1), controller(4, 0), drive("d1", 3, 0), drive("e", 4, 10), drive("d2", 4, 2)];
    let vm = open(envelope(disks, "", &hardware), &["a.img", "b.img"]).unwrap();
    assert_eq!(files(&vm), [("b.img", Role::Disk), ("a.img", Role::Disk)]);
    assert_eq!(vm.volumes, [Volume::Empty { size_gib: 1 }, Volume::Image(1)]);
    let order = r#"<BootOrderSection vmw:type="disk" vmw:instanceId="d1"/>"#;
    assert_eq!(
        open(envelope(disks, order, &hardware), &["a.img", "b.img"]).unwrap().disks[0].file_name(),
        "a.img"
    );
}
