//! The faults that nodes report over their own lines, and their repairs.

pub const TEXTS: &[(&str, &str)] = &[
    (
        "alert_cell_broken",
        "cell {cell} is unreachable, but a machine there responds, so its site has power and a route. For the cause, run \
         `holm cell node list {cell}`",
    ),
    (
        "alert_cell_unsteady",
        "cell {cell} is unreachable again and again. Check the router and the uplink of its site. This alert ends when \
         the link has become steady",
    ),
    ("problem_of_line", "node {node} of cell {cell} responds, and reports: {causes}. {advice}"),
    ("problem_affects_vms", "{causes}. This affects the VMs {vms}"),
    ("problem_writes_stalled", "node {node} cannot record changes: {cause}"),
    (
        "advise_hardware",
        "If a part was replaced, and no other machine uses a copy of its disk, run `holm cell node confirm-hardware \
         {cell} {node}` on the top",
    ),
    ("advise_copy", "Only a person at the site can decide which machine is node {node} of cell {cell}"),
    ("advise_follow", "To bring it back, run `holm cell node recover {cell} {node} --follow` on the top"),
    ("advise_restart", "Run `holm cell node restart {cell} {node}` on the top"),
    (
        "advise_disk",
        "On the top, `holm cell node logs {cell} {node}` shows the kernel's messages, and `holm cell node reboot {cell} \
         {node}` reboots the host",
    ),
    (
        "advise_recovery",
        "Have the power and the cables of the other machines checked. If they are lost, run `holm cell node recover \
         {cell} {node}` on the top",
    ),
    ("advise_logs", "For details, run `holm cell node logs {cell} {node}` on the top"),
    ("repair_permitted", "`{repair}` on node {node}"),
    (
        "recovery_outdated",
        "cell {cell} has already been recovered without node {node}, which lacks all changes since then. When a node of the \
         recovered cell runs, use `holm cell node recover {cell} {node} --follow`. If they are all lost, a person at the site must \
         restore a backup, or discard those changes with `holmd recover`",
    ),
    (
        "recovery_granted",
        "the top permits one recovery per generation of cell {cell}, and has given it to another machine, as \
         node {earlier}. If that machine runs, use `holm cell node recover {cell} {node} --follow`. Otherwise, a person at the site \
         must run `holmd recover`",
    ),
    (
        "problem_lvm_unfiltered",
        "LVM on node {node} can see the disks of guests, and can damage their data. {advice}",
    ),
    (
        "cell_being_adopted",
        "another machine is becoming cell {cell}. Choose another name, or cancel that adoption, which `holm operation list` shows",
    ),
    (
        "replaced_cell_responds",
        "cell {cell} still responds, so its machines are not off. Have them switched off, and try again a minute later. After a theft, add --stolen",
    ),
    (
        "problem_replaced_machine",
        "a replaced machine of cell {cell} has called from {address} in the last minutes. It is locked out, but may run old copies of the VMs with their addresses. Have it switched off. It can have newer data than the backups, so erase it only after you have checked the restored site",
    ),
];
