//! Ways out that several refusals name.

/// Advice for a node whose own data cannot be trusted any more.
pub(crate) const REJOIN: &str = "This node must not start from this data, because the cluster could lose acknowledged writes. To \
     rejoin as a new member, run `holm node remove NAME` on another node, then run `holmd reset` and \
     `holmd join` here. If there is no other node, keep this data, and restore a backup of the cluster instead";

/// Advice for a data directory that has parts of a node, but no `node.json`.
pub(crate) const HELD_A_NODE: &str =
    "The directory contains the data of an earlier node. Move it away, or choose another data directory";
