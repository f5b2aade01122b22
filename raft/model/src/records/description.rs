//! The settings of a VM, without its disks, its placement and its status.
