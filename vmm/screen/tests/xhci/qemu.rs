//! Runs the scripts against QEMU's controller, through the qtest protocol and with the processor stopped.

use std::io::{BufRead, BufReader, Write};
use std::path::Path;
use std::process::{Child, ChildStdout, Command, Stdio};

use crate::driver::{Bus, Driver};
use crate::machine::{IMAGE_BYTES, image};

const PROGRAM: &str = "qemu-system-x86_64";
const ARGUMENTS: &str = "-machine pc -m 16 -S -nodefaults -display none -qtest stdio -qtest-log none \
    -device qemu-xhci,addr=4,p2=4,p3=0 -device usb-kbd,port=1 -device usb-tablet,port=2 \
    -drive if=none,id=cd,media=cdrom,format=raw,file=cd.iso -device usb-storage,port=3,drive=cd";
const PCI_DEVICE: u32 = 1 << 31 | 4 << 11;
const BAR: u64 = 0xe000_0000;

struct Qemu {
    child: Child,
    replies: BufReader<ChildStdout>,
}

impl Qemu {
    fn start(directory: &Path) -> Self {
        let mut command = Command::new(PROGRAM);
        command.args(ARGUMENTS.split_whitespace()).current_dir(directory);
        let mut child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
        let mut qemu = Self { replies: BufReader::new(child.stdout.take().unwrap()), child };
        // Places the BAR, and enables memory and DMA.
        for (register, value) in [(0x10, BAR), (4, 6)] {
            qemu.request(&format!("outl 0xcf8 {}\n", PCI_DEVICE | register));
            qemu.request(&format!("outl 0xcfc {value}\n"));
        }
        qemu
    }

    fn request(&mut self, line: &str) -> String {
        self.child.stdin.as_mut().unwrap().write_all(line.as_bytes()).unwrap();
        let mut reply = String::new();
        self.replies.read_line(&mut reply).unwrap();
        assert!(reply.starts_with("OK"), "{line:?} gave {reply:?}");
        reply.trim().trim_start_matches("OK 0x").to_owned()
    }
}

impl Drop for Qemu {
    fn drop(&mut self) {
        _ = self.child.kill();
        _ = self.child.wait();
    }
}

impl Bus for Qemu {
    const EVENT_SEGMENTS: u64 = 1;

    fn read_register(&mut self, offset: u64) -> u32 {
        u32::from_str_radix(&self.request(&format!("readl {}\n", BAR + offset)), 16).unwrap()
    }

    fn write_register(&mut self, offset: u64, value: u32) {
        self.request(&format!("writel {} {value}\n", BAR + offset));
    }

    fn read_memory(&mut self, address: u64, bytes: &mut [u8]) {
        let digits = self.request(&format!("read {address} {}\n", bytes.len()));
        for (index, byte) in bytes.iter_mut().enumerate() {
            *byte = u8::from_str_radix(&digits[2 * index..][..2], 16).unwrap();
        }
    }

    fn write_memory(&mut self, address: u64, bytes: &[u8]) {
        let digits: String = bytes.iter().map(|byte| format!("{byte:02x}")).collect();
        self.request(&format!("write {address} {} 0x{digits}\n", bytes.len()));
    }

    fn wait(&mut self) {
        std::thread::yield_now();
    }
}

#[test]
fn qemu_differs_only_where_listed() {
    if holm_testing::skips_without("qemu_differs_only_where_listed", &[PROGRAM]) {
        return;
    }
    let directory = tempfile::tempdir().unwrap();
    std::fs::write(directory.path().join("cd.iso"), image(0, IMAGE_BYTES as usize)).unwrap();
    crate::scripts::run(Driver::start(Qemu::start(directory.path()), 1 << 20), true);
}
