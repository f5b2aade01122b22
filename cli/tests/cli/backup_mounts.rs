//! Backups refuse the disk underneath a share that is not mounted.

use std::fs;
use std::os::unix::fs::symlink;

use crate::vm_backup::Site;

#[test]
fn backups_refuse_an_unmounted_share_unless_overridden() {
    let Some(site) = Site::new() else { return };
    let (share, link, fstab) = (site.path("my nas"), site.path("link"), site.path("fstab"));
    let file = site.path("latest.holm");
    fs::create_dir(&share).expect("a directory can be made");
    symlink("my nas", &link).expect("a link can be made");
    symlink("my nas/plant.holm", &file).expect("a link can be made");
    fs::write(&fstab, format!("nas:/holm {} nfs nofail 0 0\n", share.replace(' ', r"\040")))
        .expect("it can be written");
    let variables = [("LIBMOUNT_FSTAB", &fstab[..]), ("HOLM_BACKUP_PASSPHRASE", "a long passphrase")];
    let missing = format!("{share}/holm");
    let (vm, cluster) = (["vm", "backup", "web", "--to"], ["cluster", "backup"]);

    for command in [&vm[..], &cluster] {
        for target in [&share, &link, &missing, &file] {
            let refused = site.dev.holm_with(&[command, &[target]].concat(), &variables);
            let errors = String::from_utf8_lossy(&refused.stderr);
            assert_eq!(refused.status.code(), Some(1), "{errors}");
            assert!(
                errors.contains(&format!("{share} is a mount point in {fstab} but is not mounted")),
                "{errors}"
            );
            assert!(errors.contains("--allow-unmounted"), "{errors}");
        }
    }
    assert_eq!(fs::read_dir(&share).expect("it exists").count(), 0);

    for (command, target) in [(&vm[..], &link), (&cluster, &file)] {
        let saved = site.dev.holm_with(&[command, &[target, "--allow-unmounted"]].concat(), &variables);
        assert!(saved.status.success(), "{}", String::from_utf8_lossy(&saved.stderr));
    }
    assert!(
        ["web", "plant.holm"]
            .iter()
            .all(|name| fs::exists(format!("{share}/{name}")).expect("it can be read"))
    );
}
