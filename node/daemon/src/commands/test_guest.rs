//! `holmd test-guest`: writes the built-in test guest to a file.

use anyhow::{Context, Result};
use holm_vmm::test_guest;

use crate::cli::{TestGuest, Variant};

pub fn run(args: &TestGuest) -> Result<()> {
    let variant = match args.variant {
        Variant::Banner => test_guest::Variant::Banner,
        Variant::Echo => test_guest::Variant::Echo,
        Variant::Poweroff => test_guest::Variant::Poweroff,
        Variant::Reset => test_guest::Variant::Reset,
        Variant::Flood => test_guest::Variant::Flood,
    };
    std::fs::write(&args.file, test_guest::elf(variant))
        .with_context(|| format!("cannot write {}", args.file.display()))
}
