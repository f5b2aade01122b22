//! Creates a VM from a description.
