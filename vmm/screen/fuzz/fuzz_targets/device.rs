#![no_main]

#[path = "../bodies/choices.rs"]
mod choices;
#[path = "../bodies/device.rs"]
mod device;
#[path = "../../tests/support/driver.rs"]
mod driver;
#[path = "../../tests/support/driver_machine.rs"]
mod machine;
#[path = "../../tests/support/wire.rs"]
mod wire;

libfuzzer_sys::fuzz_target!(|data: &[u8]| device::run(data));
