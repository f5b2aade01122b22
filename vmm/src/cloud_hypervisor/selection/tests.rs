use std::os::unix::fs::PermissionsExt;

use super::*;

/// A folder with a program that only prints its version.
fn folder(root: &Path, name: &str, version: &str) -> PathBuf {
    let (folder, draft) = (root.join(name), root.join("draft"));
    std::fs::create_dir(&folder).unwrap();
    std::fs::write(&draft, format!("#!/bin/sh\necho cloud-hypervisor {version}\n")).unwrap();
    std::fs::set_permissions(&draft, std::fs::Permissions::from_mode(0o755)).unwrap();
    // A file that this process has written can still be open in a child of another test, and then cannot be executed.
    assert!(
        std::process::Command::new("cp").arg(&draft).arg(folder.join(BINARY)).status().unwrap().success()
    );
    folder
}

/// The folder of the preferred program, and the obstacle.
async fn choice(own: Option<&PathBuf>, others: &[&PathBuf], kernel: &str) -> (PathBuf, Option<String>) {
    let folders = Folders { own: own.cloned(), others: others.iter().map(|it| (*it).clone()).collect() };
    let chosen = Selector::new(None, folders).candidates(kernel).await.unwrap().preferred();
    (chosen.program.path.parent().unwrap().to_owned(), chosen.obstacle)
}

#[tokio::test]
async fn archive_comes_first_and_then_the_newest_program() {
    let root = tempfile::tempdir().unwrap();
    let [old, package, equal, new] =
        [("old", "v53.0"), ("package", "v98.0"), ("equal", "v98.0"), ("new", "v99.0")]
            .map(|(name, version)| folder(root.path(), name, version));
    assert_eq!(choice(Some(&old), &[&package], "6.12.1").await, (old.clone(), None));
    assert_eq!(choice(None, &[&package, &old], "6.12.1").await, (package.clone(), None));
    assert_eq!(choice(None, &[&package, &equal], "6.12.1").await, (package.clone(), None));
    assert_eq!(choice(None, &[&package, &new], "6.12.1").await, (new, None));
}

#[tokio::test]
async fn old_kernel_keeps_the_present_program_and_is_named() {
    let root = tempfile::tempdir().unwrap();
    let (own, present) = (folder(root.path(), "own", "v55.0"), folder(root.path(), "present", "v54.99"));
    let advice = "Cloud Hypervisor v55.0 needs Linux 6.8 or later, but this host runs 6.1.0-28-amd64. Install such a kernel, and \
                  reboot. On Debian 12, it is linux-image-amd64 from bookworm-backports";
    assert_eq!(
        choice(Some(&own), &[&present], "6.1.0-28-amd64").await,
        (present.clone(), Some(advice.to_owned()))
    );
    assert_eq!(choice(Some(&own), &[&present], "6.8.0-31-generic").await, (own.clone(), None));
    assert_eq!(choice(Some(&own), &[&present], "6.12.9+bpo-amd64").await, (own.clone(), None));
    let alone = Selector::new(Some(&own.join(BINARY)), Folders::default());
    assert_eq!(alone.candidates("6.1.0-28-amd64").await.err().as_deref(), Some(advice));
}
