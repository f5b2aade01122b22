//! Rooms: the folders of a crate, and which of them may import from which. Imports run one way, so that a reader who knows
//! the lower rooms understands the next one.

use std::collections::BTreeMap;
use std::fmt;
use std::path::{Path, PathBuf};

use anyhow::Context;

use super::paths;

/// The rooms of a crate, or of one module of it.
struct Plan {
    /// The folder that holds the rooms.
    folder: &'static str,
    /// The module of that folder; empty for the root of the crate.
    module: &'static [&'static str],
    /// From the ground up: a room is a folder or a file, and may import from the rooms on lower floors.
    floors: &'static [&'static [&'static str]],
}

const PLANS: &[Plan] = &[
    Plan {
        folder: "raft/model/src",
        module: &[],
        floors: &[&["values"], &["records"], &["command"], &["state"], &["rules"], &["invariant", "apply"]],
    },
    Plan {
        folder: "raft/src",
        module: &[],
        floors: &[
            &["codec"],
            &[
                "advice",
                "applied",
                "planted",
                "types",
                "log_clock",
                "published",
                "host/real_files",
                "leadership/leases/heartbeat",
                "leadership/leases/hosts",
                "leadership/leases/ledger",
                "leadership/loads",
                "leadership/read_barrier",
            ],
            &["simulated", "leadership/leases/shared"],
            &["host"],
            &["identity", "snapshot", "peers"],
            &["store", "state_machine"],
            &["membership/credentials", "golden"],
            &["data_dir", "core"],
            &[
                "peers/server",
                "forward",
                "leader_write",
                "propose",
                "read",
                "upgrade",
                "wall_clocks",
                "leadership/transfer",
            ],
            &["leadership", "handle"],
            &["history", "status", "exchange", "leadership/leases", "faults"],
            &["generation"],
            &["membership"],
            &["generation/restore", "start"],
        ],
    },
    Plan {
        folder: "sched/src",
        module: &[],
        floors: &[&["rules"], &["decide"], &["questions", "controllers"]],
    },
    Plan {
        folder: "vmm/src",
        module: &[],
        floors: &[
            &["bounded_log", "durable", "host", "image_check", "nic", "pci", "test_guest", "vm_state"],
            &["disk_floor", "lease", "seed", "volume"],
            &["disk_image", "vm_dir", "hypervisor"],
            &["image_store", "packed_disk", "disk_snapshot", "disk", "last_run", "vmm_process"],
            &["vm_files", "shim"],
            &["cloud_hypervisor", "simulated", "watchdog"],
        ],
    },
    Plan {
        folder: "node/src/http",
        module: &["http"],
        floors: &[
            &["server"],
            &["images", "networks", "placement", "volumes"],
            &["nodes"],
            &["access", "cluster", "vms"],
            &["cells"],
        ],
    },
];

/// A violation of the table of rooms.
#[derive(Debug, PartialEq, Eq)]
pub enum Fault {
    RunsBack {
        file: PathBuf,
        line: usize,
        from: &'static str,
        to: &'static str,
    },
    /// A file, or something that a file imports, is in none of the rooms.
    NoRoom {
        file: PathBuf,
        line: usize,
        path: String,
    },
}

impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::RunsBack { file, line, from, to } => write!(
                f,
                "{}:{line}: `{from}` imports from `{to}`, which is not below it: move what both need into a lower room",
                file.display()
            ),
            Self::NoRoom { file, line, path } => write!(
                f,
                "{}:{line}: `{path}` is in no room: import it from the module that defines it, or add its room to \
                 check_deps/rooms.rs",
                file.display()
            ),
        }
    }
}

/// How many imports run from one room to another.
type Arrows = BTreeMap<(&'static str, &'static str), usize>;

/// Checks the rooms of all crates below `workspace`, and prints their arrows.
///
/// # Errors
/// When a source file cannot be read.
pub fn check(workspace: &Path) -> anyhow::Result<Vec<Fault>> {
    let mut faults = Vec::new();
    for plan in PLANS {
        let arrows = plan.check(workspace, &mut faults)?;
        let arrows: Vec<String> =
            arrows.iter().map(|((from, to), imports)| format!("{from} → {to} ({imports})")).collect();
        println!("check-deps: {}: {}", plan.folder, arrows.join(", "));
    }
    Ok(faults)
}

impl Plan {
    fn check(&self, workspace: &Path, faults: &mut Vec<Fault>) -> anyhow::Result<Arrows> {
        let (root, mut arrows) = (workspace.join(self.folder), Arrows::new());
        for file in sources(&root)? {
            let source =
                std::fs::read_to_string(&file).with_context(|| format!("read {}", file.display()))?;
            let below = file.strip_prefix(&root)?;
            // Each program there is a crate of its own.
            if below.starts_with("bin") {
                continue;
            }
            let module = self.module_of(below);
            let file = file.strip_prefix(workspace)?;
            self.check_file(file, &module, &source, faults, &mut arrows)?;
        }
        Ok(arrows)
    }

    fn check_file(
        &self,
        file: &Path,
        module: &[String],
        source: &str,
        faults: &mut Vec<Fault>,
        arrows: &mut Arrows,
    ) -> anyhow::Result<()> {
        // The root only hands on what its rooms offer.
        if module.len() == self.module.len() {
            return Ok(());
        }
        let no_room =
            |line, path: &[String]| Fault::NoRoom { file: file.to_owned(), line, path: path.join("::") };
        let Some((from, floor)) = self.room_of(module) else {
            faults.push(no_room(1, module));
            return Ok(());
        };
        let references = paths::references(source, module)
            .map_err(|error| anyhow::anyhow!("{}: cannot be read as Rust: {error}", file.display()))?;
        for paths::Reference { line, path } in references {
            if !path.iter().map(String::as_str).zip(self.module).all(|(a, b)| a == *b) {
                continue;
            }
            let Some((to, other_floor)) = self.room_of(&path) else {
                faults.push(no_room(line, &path));
                continue;
            };
            if to == from {
                continue;
            }
            *arrows.entry((from, to)).or_default() += 1;
            if other_floor >= floor {
                faults.push(Fault::RunsBack { file: file.to_owned(), line, from, to });
            }
        }
        Ok(())
    }

    /// The module of a file, by its path below the folder.
    fn module_of(&self, file: &Path) -> Vec<String> {
        let words = file.with_extension("");
        let words = words.iter().map(|word| word.to_string_lossy().into_owned());
        let is_root = |word: &String| matches!(word.as_str(), "lib" | "main" | "mod");
        self.module.iter().map(|word| (*word).to_owned()).chain(words.filter(|word| !is_root(word))).collect()
    }

    /// The room that a path leads to, and its floor.
    fn room_of(&self, path: &[String]) -> Option<(&'static str, usize)> {
        let path = path.get(self.module.len()..)?;
        let is_in = |room: &str| {
            let words: Vec<&str> = room.split('/').collect();
            path.len() >= words.len() && path.iter().zip(&words).all(|(a, b)| a == b)
        };
        let floors = self.floors.iter().enumerate();
        let rooms = floors.flat_map(|(floor, rooms)| rooms.iter().map(move |room| (*room, floor)));
        rooms.filter(|(room, _)| is_in(room)).max_by_key(|(room, _)| room.len())
    }
}

/// Every Rust file below `folder`, by name.
fn sources(folder: &Path) -> anyhow::Result<Vec<PathBuf>> {
    let mut files = Vec::new();
    let entries = std::fs::read_dir(folder).with_context(|| format!("list {}", folder.display()))?;
    for entry in entries {
        let path = entry?.path();
        if path.is_dir() {
            files.extend(sources(&path)?);
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            files.push(path);
        }
    }
    files.sort();
    Ok(files)
}

#[cfg(test)]
mod tests {
    use super::*;

    const HOUSE: Plan = Plan {
        folder: "house/src",
        module: &["http"],
        floors: &[&["server"], &["images", "vms"], &["vms/console"]],
    };

    fn faults(file: &str, source: &str) -> Vec<String> {
        let (mut faults, mut arrows) = (Vec::new(), Arrows::new());
        let module = HOUSE.module_of(Path::new(file));
        HOUSE.check_file(Path::new(file), &module, source, &mut faults, &mut arrows).expect("it is Rust");
        faults.iter().map(ToString::to_string).collect()
    }

    #[test]
    fn an_import_that_runs_back_is_reported_with_file_and_line() {
        let planted = "use crate::http::server::page;\n\nfn list() { crate::http::vms::count() }\n";
        let expected = "server/page.rs:3: `server` imports from `vms`, which is not below it: move what both need into a \
                        lower room";
        assert_eq!(faults("server/page.rs", planted), [expected]);
    }

    #[test]
    fn imports_from_lower_rooms_and_from_outside_are_allowed() {
        assert_eq!(
            faults("vms/list.rs", "use crate::http::server::page;\nuse crate::agent::Agent;"),
            [""; 0]
        );
        assert_eq!(
            faults("vms/console.rs", "use super::list;\nuse crate::http::vms::console::tty;"),
            [""; 0]
        );
    }

    #[test]
    fn a_path_through_the_root_hides_its_room_and_is_reported() {
        let expected = "vms.rs:1: `http::Page` is in no room: import it from the module that defines it, or add its room \
                        to check_deps/rooms.rs";
        assert_eq!(faults("vms.rs", "use crate::http::Page;"), [expected]);
    }

    #[test]
    fn an_import_from_a_room_on_the_same_floor_is_reported() {
        let faults = faults("vms.rs", "use crate::http::images::Image;");
        assert!(faults[0].contains("`vms` imports from `images`"), "{faults:?}");
    }
}
