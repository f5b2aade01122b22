//! Maintenance, drains and rebalances keep the disks of the VMs that they move.
