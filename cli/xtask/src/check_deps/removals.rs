//! Checks that only `vmm/src/disposal` can remove or replace guest data. Any other file of the daemon that removes, renames
//! or truncates a file must be listed here, with the files that it handles.

use std::path::Path;

use anyhow::Context;
use proc_macro2::{Delimiter, TokenStream, TokenTree};

use super::cycles::DAEMON;
use super::layers::sources;

const DISPOSAL: &str = "vmm/src/disposal";

/// The functions that are called by their path, and the methods.
const FUNCTIONS: &[&str] =
    &["remove_file", "remove_dir", "remove_dir_all", "rename", "renameat", "renameat2", "unlink", "unlinkat"];
const METHODS: &[&str] = &["set_len", "persist"];
/// Modules of Holm whose functions of these names go through the disposal module.
const WRAPPERS: &[&str] = &["copy_files"];

/// Files and folders that handle no guest data, or only files that they have just created.
const EXEMPT: &[(&str, &str)] = &[
    ("vmm/src/baseline.rs", "its own reflinks, whose data is in a backup"),
    ("vmm/src/boot_helper.rs", "its own files for GRUB"),
    ("vmm/src/bounded_log.rs", "logs"),
    ("vmm/src/cloud_hypervisor.rs", "the run directory"),
    ("vmm/src/cloud_hypervisor/boot_files.rs", "the link to the kernel"),
    ("vmm/src/cloud_hypervisor/boot_test.rs", "the test guest"),
    ("vmm/src/cloud_hypervisor/pause_recovery.rs", "its marker"),
    ("vmm/src/cloud_hypervisor/relay_socket.rs", "sockets"),
    ("vmm/src/confinement/users.rs", "the claims of ids"),
    ("vmm/src/disk.rs", "sizes a new disk before it has its name"),
    ("vmm/src/disk_image", "images"),
    ("vmm/src/disk_journal.rs", "renames the journal"),
    ("vmm/src/drbd/metadata.rs", "DRBD's metadata"),
    ("vmm/src/drbd/provision.rs", "grows a disk"),
    ("vmm/src/drbd/sizes.rs", "grows a disk"),
    ("vmm/src/durable.rs", "small records"),
    ("vmm/src/image_store", "images"),
    ("vmm/src/lease", "the lease file"),
    ("vmm/src/loop_device.rs", "its markers"),
    ("vmm/src/packed_disk/unpack.rs", "sizes a file without a name"),
    ("vmm/src/seed/disk.rs", "the seed disk"),
    ("vmm/src/shim", "sockets, logs and control groups"),
    ("vmm/src/storage/captured.rs", "sizes a file without a name"),
    ("vmm/src/storage/disk_copy.rs", "sizes a file without a name"),
    ("vmm/src/storage/files.rs", "sizes a file without a name"),
    ("vmm/src/storage/new_disk.rs", "sizes a file without a name"),
    ("vmm/src/storage/range_clone.rs", "sizes a file without a name"),
    ("vmm/src/storage/volumes.rs", "grows a disk"),
    ("vmm/src/transfer/writer.rs", "sizes a file that it is receiving"),
    ("node/agent/src/power.rs", "its marker"),
    ("node/base/src/audit/files.rs", "the audit log"),
    ("node/background/src/alerts/direct.rs", "its record"),
    ("node/background/src/backups/cache.rs", "copies of a repository's metadata"),
    ("node/daemon/src/commands/install_hypervisor.rs", "programs"),
    (
        "node/daemon/src/commands/reset.rs",
        "erases a node that is in no cluster, and its disks only with --delete-disks",
    ),
    ("node/daemon/src/commands/screen_rom.rs", "its downloads"),
    ("node/daemon/src/commands/spare", "its code, and the archive of a release"),
    ("node/daemon/src/commands/spare.rs", "its code"),
    ("node/daemon/src/commands/vm_storage.rs", "sizes a file that contains only zeros"),
    ("node/daemon/src/line/files.rs", "its own records"),
    ("node/base/src/host/guest_hold.rs", "its marker"),
    ("node/base/src/notify/failure.rs", "its record"),
    ("node/base/src/spare/order.rs", "its order"),
    ("node/ops/src/images/inspect.rs", "images"),
    ("node/base/src/web/sessions.rs", "the sessions of browsers"),
    ("node/base/src/usage/store.rs", "the usage history"),
    ("node/daemon/src/wiring.rs", "the run directory"),
];

/// A description of each forbidden call.
pub fn check(workspace: &Path) -> anyhow::Result<Vec<String>> {
    let mut faults = Vec::new();
    for folder in DAEMON.iter().map(|name| format!("node/{name}/src")).chain(["vmm/src".to_owned()]) {
        for file in sources(&workspace.join(folder))? {
            let name = file.strip_prefix(workspace)?.to_string_lossy().into_owned();
            let is_in = |path: &str| {
                name.strip_prefix(path)
                    .is_some_and(|rest| ["", ".rs"].contains(&rest) || rest.starts_with('/'))
            };
            if is_in(DISPOSAL) || name.contains("tests") || EXEMPT.iter().any(|(path, _)| is_in(path)) {
                continue;
            }
            let source = std::fs::read_to_string(&file).with_context(|| format!("read {name}"))?;
            let tokens = source.parse().map_err(|error| anyhow::anyhow!("{name}: {error}"))?;
            faults.extend(calls(tokens).into_iter().map(|(line, call)| {
                format!("{name}:{line}: `{call}` could destroy guest data. Use `disposal`, or list the file in check_deps/removals.rs")
            }));
        }
    }
    Ok(faults)
}

/// The lines and names of the calls that remove, rename or truncate a file, outside of `mod tests`.
fn calls(tokens: TokenStream) -> Vec<(usize, String)> {
    let tokens: Vec<TokenTree> = tokens.into_iter().collect();
    let text =
        |at: usize, back: usize| at.checked_sub(back).map(|at| tokens[at].to_string()).unwrap_or_default();
    let mut found = Vec::new();
    for (at, token) in tokens.iter().enumerate() {
        match token {
            TokenTree::Group(group) if group.delimiter() == Delimiter::Brace && text(at, 1) == "tests" => {}
            // The imports of `use std::fs::{rename, …}`.
            TokenTree::Group(group) if text(at, 1) == ":" && text(at, 3) == "fs" => {
                let names =
                    group.stream().into_iter().filter(|name| FUNCTIONS.contains(&name.to_string().as_str()));
                found.extend(names.map(|name| (name.span().start().line, name.to_string())));
            }
            TokenTree::Group(group) => found.extend(calls(group.stream())),
            TokenTree::Ident(name) => {
                let name = name.to_string();
                let is_path =
                    text(at, 1) == ":" && text(at, 2) == ":" && !WRAPPERS.contains(&text(at, 3).as_str());
                let is_file_call = name != "rename" || text(at, 3) == "fs";
                if is_path && is_file_call && FUNCTIONS.contains(&name.as_str())
                    || text(at, 1) == "." && METHODS.contains(&name.as_str())
                {
                    found.push((token.span().start().line, name));
                }
            }
            TokenTree::Punct(_) | TokenTree::Literal(_) => {}
        }
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn removals_are_found_outside_of_comments_and_tests() {
        let source = "use std::fs::{File, rename};
            // std::fs::remove_file(path)
            fn clean(file: &File) { paths.map(std::fs::remove_dir_all); file.set_len(0); metadata::rename(vm); }
            fn wrapped() { copy_files::remove_file(path); }
            mod tests { fn test() { std::fs::remove_file(path); } }";
        let expected = [(1, "rename"), (3, "remove_dir_all"), (3, "set_len")]
            .map(|(line, name)| (line, name.to_owned()));
        assert_eq!(calls(source.parse().unwrap()), expected);
    }
}
