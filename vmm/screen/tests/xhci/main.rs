//! The controller and its devices, as a guest's driver sees them.

mod devices;
#[path = "../support/driver.rs"]
mod driver;
#[path = "../../fuzz/bodies/guest.rs"]
mod guest;
#[path = "../support/driver_machine.rs"]
mod machine;
mod properties;
mod qemu;
mod registers;
mod scripts;
