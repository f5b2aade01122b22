//! Disk images as people have them, made into the form that a VM runs from: a raw, sparse file. A file is
//! recognised by its content, never by its name or length.
//!
//! ```text
//! uploaded file ─► recognise ─► packed?  ─► unpack, and look again (at most twice)
//!                      │        archive? ─► the one disk inside, and look again
//!                      │        refused  ─► Refusal, which names what it is
//!                      ▼
//!                   format (qcow2, vmdk …) ─► runs of data in guest order ─► assemble ─► raw sparse file
//! ```
//!
//! Files come from anywhere: sizes, tables and nesting are bounded, and damage gives a [`Refusal`].
//! A new import is also checked for completeness ([`make_checked`]). A stored image never is.

mod appliance;
mod archive;
mod assemble;
mod boot;
mod budget;
mod file_system;
mod guest_os;
mod initramfs;
mod iso;
mod loader;
mod lzop;
mod machine;
mod make;
mod ova;
mod ova_vm;
mod ovf;
mod part;
mod partition;
mod piece;
mod proxmox;
mod qcow2;
mod qcow2_writer;
mod recognise;
mod refusal;
pub mod remote_table;
mod run;
mod sparse;
mod tar_member;
mod unpack;
mod vdi;
mod vhd;
mod vhdx;
mod vma;
mod vmdk;
mod xml;
mod zeros;

pub use appliance::{Appliance, ApplianceDisk, Volume, open_vm_archive};
pub use guest_os::{GuestOs, guest_os};
pub use initramfs::is_initramfs;
pub use iso::Iso;
pub use machine::{Interface, Machine, Role};
pub use make::{
    Disk, PreparedDisk, describe_appliance, make, make_checked, make_declared_raw, open_appliance,
};
pub use recognise::{Format, Packing};
pub use refusal::Refusal;
pub(crate) use sparse::{next_data, write_sparse};
pub(crate) use zeros::is_zero;
