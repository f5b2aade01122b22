#![no_main]

#[path = "../bodies/viewer.rs"]
mod body;
#[path = "../bodies/client.rs"]
mod client;

libfuzzer_sys::fuzz_target!(|data: &[u8]| body::run(data));
