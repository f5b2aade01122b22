//! Texts about site files and rollouts.

pub const TEXTS: &[(&str, &str)] = &[
    (
        "site_too_large",
        "the file and the files that it names are larger than {max} KiB after compression. Split it into \
         several files with different names",
    ),
    (
        "too_many_sites",
        "a cluster can have at most {max} site files. Give one up with `holm site forget NAME`",
    ),
    (
        "too_many_project_sites",
        "project `{project}` can have at most {max} site files. Give one up with `holm site forget NAME`",
    ),
    ("site_not_applying", "site file `{name}` is not being applied"),
    (
        "site_applying",
        "site file `{name}` is still being applied. Wait for that, or run `holm site cancel {name}`",
    ),
    (
        "site_in_rollout",
        "a rollout of the top is applying site file `{name}`. Wait for it, or run `holm site cancel {name}`",
    ),
    (
        "rollout_running",
        "rollout {number} is still running for these cells. Wait for it, or run `holm rollout pause {number}` so \
         that a new one can replace it. `holm rollout cancel {number}` ends it",
    ),
    ("rollout_in_state", "rollout {number} is {state}. Run `holm rollout status {number}` for details"),
    (
        "rollout_overtaken",
        "rollout {number} cannot be undone, because rollout {later} of the same file came after it. A \
         rollout of the earlier file gives blank disks to the VMs that it creates or rebuilds. Look for their \
         earlier disks first with `holm --in-cell CELL trash list`",
    ),
    (
        "too_many_rollouts",
        "{max} rollouts are still running or waiting for cells. Remove the cells that no longer exist with \
         `holm cell remove NAME`",
    ),
    (
        "rollout_of_hosts_not_undone",
        "rollout {number} upgrades or reboots hosts, and cannot be undone. A cell that has failed has returned to its old \
         release by itself. For the others, roll out the earlier archive with --allow-downgrade",
    ),
    ("rollout_cell", "cell {cell}: {cause}"),
];
