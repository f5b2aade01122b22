//! The controller and its devices, as a guest's driver sees them.

#[path = "../../fuzz/bodies/choices.rs"]
mod choices;
#[path = "../../fuzz/bodies/device.rs"]
mod device;
mod devices;
#[path = "../support/driver.rs"]
mod driver;
#[path = "../../fuzz/bodies/guest.rs"]
mod guest;
#[path = "../support/driver_machine.rs"]
mod machine;
mod passed;
mod properties;
mod qemu;
mod registers;
mod scripts;
#[path = "../support/wire.rs"]
mod wire;
