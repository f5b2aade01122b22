//! Builds the description of a VM from its records.
