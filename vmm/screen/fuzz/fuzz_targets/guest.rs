#![no_main]

#[path = "../bodies/choices.rs"]
mod choices;
#[path = "../../tests/support/driver.rs"]
mod driver;
#[path = "../bodies/guest.rs"]
mod guest;
#[path = "../../tests/support/driver_machine.rs"]
mod machine;
#[path = "../../tests/support/wire.rs"]
mod wire;

libfuzzer_sys::fuzz_target!(|data: &[u8]| guest::run(data));
