//! `holmd set-address` changes a file that the operator also edits.

use std::fs::{self, Permissions};
use std::os::unix::fs::{MetadataExt, PermissionsExt, chown, symlink};

use crate::daemon::Daemon;

#[tokio::test]
async fn comments_and_permissions_survive_a_new_address() {
    let mut node = Daemon::first().await;
    node.stop();
    let file = node.data_dir().join("holmd.toml");
    let before = "\u{feff}# Büro\nname = 'n1'\npeer = { listen = '127.0.0.1:7461' }\n\n\
        [api]\n# LAN\nlisten   = '127.0.0.1:7460' # port 3\nadvertise = 'localhost:7460'\n";
    fs::write(&file, before.replace('\n', "\r\n")).unwrap();
    fs::set_permissions(&file, Permissions::from_mode(0o600)).unwrap();

    node.say(&["set-address", "--api-listen", "127.0.0.2:7460", "--peer-advertise", "127.0.0.3:7461"])
        .unwrap();

    let after = fs::read_to_string(&file).unwrap();
    assert!(after.starts_with("# Büro\nname = 'n1'\npeer = { listen = '127.0.0.1:7461'"), "{after}");
    assert!(after.contains(", advertise = \"127.0.0.3:7461\" }\n"), "{after}");
    assert!(after.ends_with("[api]\n# LAN\nlisten   = \"127.0.0.2:7460\" # port 3\n"), "{after}");
    assert_eq!(file.metadata().unwrap().mode() & 0o777, 0o600);
}

#[tokio::test]
async fn linked_file_gets_the_address_and_keeps_its_owner() {
    let mut node = Daemon::first().await;
    node.stop();
    let (link, file) = (node.data_dir().join("holmd.toml"), node.path().join("linked.toml"));
    fs::rename(&link, &file).unwrap();
    symlink(&file, &link).unwrap();
    if chown(&file, Some(1), Some(4)).is_err() {
        holm_testing::skip("the owner of holmd.toml", "needs root");
    }
    let owner = || file.metadata().map(|it| (it.uid(), it.gid())).unwrap();
    let before = owner();

    node.say(&["set-address", "--api-listen", "127.0.0.2:7460"]).unwrap();

    assert!(link.is_symlink());
    assert!(fs::read_to_string(&file).unwrap().contains("listen = \"127.0.0.2:7460\""));
    assert_eq!(owner(), before);
}
