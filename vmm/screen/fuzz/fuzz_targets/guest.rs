#![no_main]

#[path = "../../tests/support/driver.rs"]
mod driver;
#[path = "../bodies/guest.rs"]
mod guest;
#[path = "../../tests/support/driver_machine.rs"]
mod machine;

libfuzzer_sys::fuzz_target!(|data: &[u8]| guest::run(data));
