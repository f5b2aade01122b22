use super::*;

/// Keeps LVM away from the disks of the machine that runs the test.
const CONFIG: &str = "# devices {\ndevices {\n\tfilter = [ \"a|^/dev/drbd1000$|\", \"r|.*|\" ]\n}\n";

fn host(config: &str) -> Option<(tempfile::TempDir, Lvm)> {
    if holm_testing::skips_without("the LVM filter", &["lvm"]) {
        return None;
    }
    let root = tempfile::tempdir().unwrap();
    for dir in ["etc/lvm/devices", "sys/block"] {
        fs::create_dir_all(root.path().join(dir)).unwrap();
    }
    fs::write(root.path().join("etc/lvm/lvm.conf"), config).unwrap();
    let lvm = Lvm { root: root.path().to_owned(), program: "lvm".into() };
    Some((root, lvm))
}

fn config(lvm: &Lvm) -> String {
    fs::read_to_string(lvm.root.join("etc/lvm/lvm.conf")).unwrap()
}

#[test]
fn one_accepted_name_exposes_a_disk() {
    for (rules, is_hidden) in [
        (format!("[{PATTERNS}]"), true),
        (format!(r#"[{PATTERNS},"a|.*|"]"#), false),
        (format!(r#"["a|^/dev/loop0$|",{PATTERNS}]"#), true),
        (r#"["a|^/dev/sda|","r/.*/"]"#.to_owned(), true),
        (r#""r|drbd|""#.to_owned(), false),
    ] {
        let filters = [Filter::parse(&rules).unwrap(), Filter(Vec::new())];
        assert_eq!(Visibility::Filters(filters).hides_guest_disks(), is_hidden, "{rules}");
    }
    for invalid in [r#""r""#, r#""r|""#, r#""x|a|""#, r#""r|(|""#] {
        assert!(Filter::parse(invalid).is_none(), "{invalid}");
    }
}

#[test]
fn filter_is_added_once() {
    let Some((_root, lvm)) = host(CONFIG) else { return };
    assert!(lvm.hide_guest_disks().unwrap());
    assert!(!lvm.hide_guest_disks().unwrap());
    assert_eq!(config(&lvm).matches("global_filter").count(), 1);
}

#[test]
fn own_filter_in_any_file_is_kept() {
    let Some((root, lvm)) = host(CONFIG) else { return };
    fs::write(root.path().join("etc/lvm/lvmlocal.conf"), "devices { global_filter = [ \"a|.*|\" ] }")
        .unwrap();
    assert!(matches!(lvm.hide_guest_disks(), Err(Error::OwnFilter)));
    assert_eq!(config(&lvm), CONFIG);
}

#[test]
fn files_of_copies_are_recognised() {
    let id = "0192d3a0-0000-7000-8000-000000000001";
    assert!(is_file_of_copy(&format!("/var/lib/holm/vms/copies/{id}/root.img\n")));
    assert!(is_file_of_copy(&format!("/var/lib/holm/vms/volumes/{id}.img\n")));
    assert!(!is_file_of_copy("/srv/volumes/pool.img\n"));
}

#[test]
fn own_drbd_device_stays_visible() {
    let Some((root, lvm)) = host(CONFIG) else { return };
    fs::create_dir(root.path().join("sys/block/drbd0")).unwrap();
    assert!(matches!(lvm.hide_guest_disks(), Err(Error::OwnDevice(name)) if name == "/dev/drbd0"));
    assert_eq!(config(&lvm), CONFIG);
}

#[test]
fn devices_file_counts_only_if_it_exists() {
    let Some((root, lvm)) = host("devices { use_devicesfile = 1 }") else { return };
    assert!(!lvm.visibility().unwrap().hides_guest_disks());
    fs::write(root.path().join("etc/lvm/devices/system.devices"), "IDTYPE=devname DEVNAME=/dev/sdb1\n")
        .unwrap();
    let visibility = lvm.visibility().unwrap();
    assert!(visibility.hides_guest_disks() && !visibility.hides(&["/dev/sdb"]));
}

#[test]
fn damaged_configuration_is_an_error() {
    let Some((_root, lvm)) = host("devices { filter = [") else { return };
    assert!(matches!(lvm.visibility(), Err(Error::Program { .. })));
}

#[test]
fn device_has_the_names_of_udev_and_of_the_device_mapper() {
    let root = tempfile::tempdir().unwrap();
    for (file, text) in
        [("run/udev/data/b1:3", "S:disk/by-path/a\nE:X=1\n"), ("sys/dev/block/1:3/dm/name", "mpatha\n")]
    {
        let file = root.path().join(file);
        fs::create_dir_all(file.parent().unwrap()).unwrap();
        fs::write(file, text).unwrap();
    }
    let names = names_of(root.path(), "/dev/null").unwrap();
    assert_eq!(names[2..], ["/dev/block/1:3", "/dev/disk/by-path/a", "/dev/mapper/mpatha"]);
}
