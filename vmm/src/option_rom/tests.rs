use std::path::Path;
use std::process::Command;

use holm_testing::skips_without;

use super::*;

const OVMF: &str = "/usr/share/OVMF/OVMF_CODE_4M.fd";
const OVMF_WITH_VARIABLES: &str = "/usr/share/ovmf/OVMF.fd";

fn section(kind: u8, body: &[u8]) -> Vec<u8> {
    let mut section = [&(body.len() + 4).to_le_bytes()[..3], &[kind], body].concat();
    section.resize(section.len().next_multiple_of(4), 0);
    section
}

/// A volume with one file.
fn volume(sections: &[u8]) -> Vec<u8> {
    let mut volume = [&[0; 96], sections].concat();
    let size = volume.len();
    volume[16..20].copy_from_slice(&0x8c8c_e578_u32.to_le_bytes());
    volume[32..40].copy_from_slice(&size.to_le_bytes());
    volume[40..44].copy_from_slice(b"_FVH");
    (volume[48], volume[90]) = (72, 7);
    volume[92..95].copy_from_slice(&(size - 72).to_le_bytes()[..3]);
    volume
}

fn firmware(machine: [u8; 2]) -> Vec<u8> {
    let program = section(0x10, &[&b"MZ"[..], &[0; 58], b"\x40\0\0\0PE\0\0", &machine].concat());
    let named = |name: &str| {
        let name: Vec<u8> = name.bytes().chain([0]).flat_map(|byte| [byte, 0]).collect();
        section(0x17, &volume(&[program.clone(), section(0x15, &name)].concat()))
    };
    volume(&DRIVERS.map(named).concat())
}

#[test]
fn debians_firmware_gives_five_drivers_and_their_licence() {
    if skips_without("debians_firmware_gives_five_drivers_and_their_licence", &[OVMF, OVMF_WITH_VARIABLES]) {
        return;
    }
    for file in [OVMF, OVMF_WITH_VARIABLES] {
        let rom = source::read(Path::new(file)).unwrap();
        let images = rom.bytes.chunks(512).filter(|block| block[28..].starts_with(b"PCIR\x34\x12\x11\x11"));
        assert_eq!(images.map(|image| image[49]).collect::<Vec<_>>(), [0, 0, 0, 0, 0x80]);
        assert!(String::from_utf8_lossy(&rom.license.unwrap()).contains("Redistribution and use"));
    }
}

#[test]
fn packages_of_debian_and_ubuntu_are_read_unless_damaged() {
    if skips_without("packages_of_debian_and_ubuntu_are_read_unless_damaged", &["dpkg-deb"]) {
        return;
    }
    let (dir, firmware) = (tempfile::tempdir().unwrap(), firmware([0x64, 0x86]));
    std::fs::write(dir.path().join("OVMF_CODE_4M.fd"), &firmware).unwrap();
    let script = r"umask 022; mkdir -p tree/DEBIAN; echo terms >tree/copyright
        printf 'Package: ovmf\nVersion: 1\nArchitecture: all\n' >tree/DEBIAN/control
        dpkg-deb -b tree empty; mv *.fd tree; dpkg-deb -Zxz -b tree xz; dpkg-deb -Zzstd -b tree zstd
        head -c -40 xz >cut; (cat cut; head -c 40 /dev/zero) >changed";
    let built = Command::new("sh").args(["-ec", script]).current_dir(&dir).output().unwrap();
    assert!(built.status.success(), "{built:?}");
    let read = |name| source::read(&dir.path().join(name));
    for name in ["xz", "zstd"] {
        let expected = source::Rom { bytes: pack(&firmware).unwrap(), license: Some(b"terms\n".into()) };
        assert_eq!(read(name).unwrap(), expected);
    }
    assert!(matches!(read("empty"), Err(Error::NoFirmware)));
    assert!(matches!([read("cut"), read("changed")], [Err(Error::Damaged), Err(Error::Damaged)]));
    assert!(matches!(read("tree/copyright"), Err(Error::UnknownFormat)));
}

#[test]
fn rom_that_is_cut_or_changed_at_any_byte_is_refused() {
    let rom = assemble(&[b"MZ one", b"MZ two"]);
    validate(&rom).unwrap();
    for at in 0..rom.len() {
        let mut changed = rom.clone();
        changed[at] ^= 1;
        assert!(validate(&changed).is_err() && validate(&rom[..at]).is_err(), "{at}");
    }
}

#[test]
fn damaged_firmware_gives_an_error_or_a_whole_rom() {
    let whole = firmware([0x64, 0x86]);
    for at in 0..whole.len() {
        assert!(pack(&whole[..at]).is_err(), "{at}");
        for byte in [0, 2, 0xff] {
            let mut changed = whole.clone();
            changed[at] = byte;
            assert!(pack(&changed).ok().is_none_or(|rom| rom.len() == 2560), "{at}");
        }
    }
}

#[test]
fn drivers_for_another_processor_are_refused() {
    assert!(matches!(pack(&firmware([0x4c, 0x01])), Err(Error::NoDriver("QemuVideoDxe"))));
}

#[test]
fn depth_and_unpacked_size_are_bounded() {
    let deep = (0..20).fold(volume(&[]), |inner, _| volume(&section(0x17, &inner)));
    let huge = [&b"\x98\x58\x4e\xee"[..], &[0; 12], &[24, 0, 1, 0], b"\x5d\0\0\0\x01", &[0xff; 8]].concat();
    for firmware in [deep, volume(&section(2, &huge))] {
        assert!(matches!(pack(&firmware), Err(Error::TooLarge)));
    }
}
