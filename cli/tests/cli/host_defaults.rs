//! A host that cannot run VMs safely says so.
