//! Lets the firmware continue with a CD after the boot helper. GRUB's `exit` always reports success, after which the firmware opens
//! its menu. GRUB is therefore wrapped in a UEFI program that starts it and then reports a failure.

/// Follows the helper's configuration.
pub const CONFIGURATION: &str = include_str!("fall_through.cfg");

/// The alignment in the file and in memory. The headers take the first page, and the only section follows.
const PAGE: usize = 0x1000;
const PE_AT: usize = 0x40;
const OPTIONAL_HEADER_AT: usize = PE_AT + 24;
const OPTIONAL_HEADER_BYTES: usize = 240;
const SECTION_HEADER_AT: usize = OPTIONAL_HEADER_AT + OPTIONAL_HEADER_BYTES;
/// The code expects the wrapped program here, and its length in the eight bytes before.
const PROGRAM_AT: usize = PAGE + 0x80;

/// The entry point, which needs no relocation. `rcx` is the image's handle, and `rdx` the system table.
const CODE: &[&[u8]] = &[
    &[0x53, 0x48, 0x83, 0xec, 0x40],                         // push rbx; rsp -= 64
    &[0x48, 0x8b, 0x5a, 0x60],                               // rbx = the boot services
    &[0x48, 0x89, 0xca, 0x31, 0xc9, 0x45, 0x31, 0xc0],       // arguments: false, this image, no path,
    &[0x4c, 0x8d, 0x0d, 0x68, 0x00, 0x00, 0x00],             // the program,
    &[0x49, 0x8b, 0x41, 0xf8, 0x48, 0x89, 0x44, 0x24, 0x20], // its length,
    &[0x48, 0x8d, 0x44, 0x24, 0x30, 0x48, 0x89, 0x44, 0x24, 0x28], // a place for its handle
    &[0xff, 0x93, 0xc8, 0x00, 0x00, 0x00],                   // LoadImage
    &[0x48, 0x85, 0xc0, 0x75, 0x10],                         // after an error, skip two lines
    &[0x48, 0x8b, 0x4c, 0x24, 0x30, 0x31, 0xd2, 0x45, 0x31, 0xc0], // arguments: the handle, no exit data
    &[0xff, 0x93, 0xd0, 0x00, 0x00, 0x00],                   // StartImage
    &[0x48, 0xb8, 0x0e, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x80], // rax = EFI_NOT_FOUND
    &[0x48, 0x83, 0xc4, 0x40, 0x5b, 0xc3],                   // rsp += 64; pop rbx; ret
];

/// A PE32+ file that runs the UEFI program `program`.
pub fn wrap(program: &[u8]) -> Vec<u8> {
    let file_bytes = (PROGRAM_AT + program.len()).next_multiple_of(PAGE);
    let mut file = vec![0; file_bytes];
    let mut put = |at: usize, bytes: &[u8]| file[at..at + bytes.len()].copy_from_slice(bytes);
    put(0, b"MZ");
    put(PE_AT, b"PE");
    put(SECTION_HEADER_AT, b".text");
    put(PAGE, &CODE.concat());
    put(PROGRAM_AT, program);
    let fields: [(usize, usize, usize); 19] = [
        (0x3c, 4, PE_AT),
        (PE_AT + 4, 2, 0x8664), // x86-64
        (PE_AT + 6, 2, 1),      // sections
        (PE_AT + 20, 2, OPTIONAL_HEADER_BYTES),
        (PE_AT + 22, 2, 0x22),                          // executable at any address
        (OPTIONAL_HEADER_AT, 2, 0x20b),                 // PE32+
        (OPTIONAL_HEADER_AT + 16, 4, PAGE),             // entry point
        (OPTIONAL_HEADER_AT + 32, 4, PAGE),             // alignment in memory
        (OPTIONAL_HEADER_AT + 36, 4, PAGE),             // alignment in the file
        (OPTIONAL_HEADER_AT + 56, 4, file_bytes),       // size in memory
        (OPTIONAL_HEADER_AT + 60, 4, PAGE),             // size of the headers
        (OPTIONAL_HEADER_AT + 68, 2, 10),               // UEFI application
        (OPTIONAL_HEADER_AT + 108, 4, 16),              // empty data directories
        (SECTION_HEADER_AT + 8, 4, file_bytes - PAGE),  // size in memory
        (SECTION_HEADER_AT + 12, 4, PAGE),              // address
        (SECTION_HEADER_AT + 16, 4, file_bytes - PAGE), // size in the file
        (SECTION_HEADER_AT + 20, 4, PAGE),              // offset
        (SECTION_HEADER_AT + 36, 4, 0x6000_0020),       // readable code
        (PROGRAM_AT - 8, 8, program.len()),
    ];
    for (at, width, value) in fields {
        put(at, &value.to_le_bytes()[..width]);
    }
    file
}
