//! Drives VMs on one host: the [`Hypervisor`] trait, Cloud Hypervisor behind a shim process per VM, a
//! simulated driver that needs no host support, and the store of images they boot from.

pub mod baseline;
pub mod bounded_log;
pub mod cloud_hypervisor;
mod device_nodes;
pub mod disk;
pub mod disk_floor;
pub mod disk_image;
mod disk_journal;
mod disposal;
pub mod drbd;
pub mod durable;
mod hardware;
pub mod host;
pub mod hypervisor;
pub mod image_check;
pub mod image_store;
mod last_run;
pub mod lease;
pub mod link;
mod migration;
mod nic;
pub mod packed_disk;
pub mod pci;
mod progress;
mod seal;
pub mod seed;
pub mod shim;
pub mod simulated;
pub mod storage;
pub mod task;
pub mod test_guest;
pub mod transfer;
pub mod usage;
mod vm_dir;
mod vm_files;
pub mod vm_state;
mod vmm_process;
pub mod volume;
mod volume_links;
pub mod watchdog;

pub use cloud_hypervisor::CloudHypervisor;
pub use hypervisor::Hypervisor;
pub use image_store::ImageStore;
pub use simulated::Simulated;
pub use storage::Storage;
