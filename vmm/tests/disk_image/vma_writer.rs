//! Writes archives in the format of Proxmox's `vzdump`.

use md5::{Digest, Md5};

pub const HEADER_BYTES: usize = 16384;
const STRINGS: usize = 12288;

/// The clusters are written from the last to the first, and alternate between the disks.
pub fn archive(config: &str, disks: &[(&str, &[u8])]) -> Vec<u8> {
    let mut bytes = header(config, disks);
    let mut clusters = Vec::new();
    for (device, (_, data)) in (1_u8..).zip(disks) {
        clusters.extend((0_u32..).zip(data.chunks(65536)).map(|(number, data)| (number, device, data)));
    }
    clusters.sort_by_key(|(number, ..)| std::cmp::Reverse(*number));
    for group in clusters.chunks(59) {
        let mut extent = vec![0; 512];
        put(&mut extent, 0, b"VMAE");
        put(&mut extent, 8, &bytes[8..24]);
        for (index, (number, device, data)) in group.iter().enumerate() {
            let mut mask = 0_u16;
            for (bit, block) in data.chunks(4096).enumerate().filter(|(_, block)| **block != [0; 4096]) {
                mask |= 1 << bit;
                extent.extend(block);
                extent.resize(extent.len() + 4096 - block.len(), 0);
            }
            put(
                &mut extent,
                40 + 8 * index,
                &[&mask.to_be_bytes()[..], &[0, *device], &number.to_be_bytes()].concat(),
            );
        }
        let blocks = (extent.len() / 4096) as u16;
        put(&mut extent, 6, &blocks.to_be_bytes());
        seal(&mut extent[..512], 24);
        bytes.extend(extent);
    }
    bytes
}

fn header(config: &str, disks: &[(&str, &[u8])]) -> Vec<u8> {
    let (mut header, mut strings) = (vec![0; HEADER_BYTES], vec![0]);
    let mut string = |text: &str| {
        let at = strings.len() as u32;
        strings.extend([&(text.len() as u16).to_le_bytes(), text.as_bytes()].concat());
        at.to_be_bytes()
    };
    put(&mut header, 0, b"VMA\0\0\0\0\x01the archive's id");
    put(&mut header, 2044, &string("qemu-server.conf\0"));
    put(&mut header, 3068, &string(config));
    for (device, (name, data)) in (1..).zip(disks) {
        put(&mut header, 4096 + 32 * device, &string(&format!("{name}\0")));
        put(&mut header, 4104 + 32 * device, &(data.len() as u64).to_be_bytes());
    }
    put(
        &mut header,
        48,
        &[STRINGS, strings.len(), HEADER_BYTES].map(|it| (it as u32).to_be_bytes()).concat(),
    );
    put(&mut header, STRINGS, &strings);
    seal(&mut header, 32);
    header
}

/// Stores the checksum of `bytes` at `at`.
pub fn seal(bytes: &mut [u8], at: usize) {
    put(bytes, at, &[0; 16]);
    let digest = Md5::digest(&*bytes);
    put(bytes, at, &digest);
}

fn put(bytes: &mut [u8], at: usize, value: &[u8]) {
    bytes[at..at + value.len()].copy_from_slice(value);
}
