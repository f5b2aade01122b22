//! The allocator of `holmd`: mimalloc for `holmd run`, the C library's for every other subcommand.
//!
//! Each VM has a shim, which runs this program and locks all of its memory: mimalloc's page map alone would cost 2.3 MiB
//! a VM. So `build/constructor.rs` links mimalloc without its constructor, and the first allocation chooses for the life of
//! the process. With a linker that cannot do this, the program works the same, with larger shims.

use std::alloc::{GlobalAlloc, Layout, System};
use std::sync::LazyLock;

use mimalloc::{MiMalloc, sys};
use nix::fcntl::{OFlag, open};
use nix::sys::stat::Mode;

/// Nothing in this initialiser may allocate: it would wait for itself.
static USES_MIMALLOC: LazyLock<bool> = LazyLock::new(|| {
    // Room for the longest path of a program, and a subcommand.
    let mut line = [0; 4_160];
    let length = open(c"/proc/self/cmdline", OFlag::O_RDONLY | OFlag::O_CLOEXEC, Mode::empty())
        .and_then(|file| nix::unistd::read(file, &mut line));
    let is_daemon = length.is_ok_and(|length| is_daemon(&line[..length]));
    if is_daemon {
        start_mimalloc();
    }
    is_daemon
});

fn is_daemon(command_line: &[u8]) -> bool {
    command_line.split(|byte| *byte == 0).nth(1) == Some(b"run")
}

fn start_mimalloc() {
    unsafe extern "C" {
        /// The function that mimalloc's constructor calls. A second call does nothing.
        fn _mi_auto_process_init();
    }
    // SAFETY: no other thread can use mimalloc yet.
    unsafe {
        // An arena that is committed at once gets huge pages, which cost an idle daemon 19 MiB. mimalloc's switch against
        // huge pages (`allow_thp` 0) is a `prctl` that guests would inherit; 1 lets it give back less than 2 MiB at a time.
        sys::mi_option_set_default(sys::mi_option_arena_eager_commit, 0);
        sys::mi_option_set_default(sys::mi_option_allow_thp, 1);
        _mi_auto_process_init();
    }
}

/// Passes each call on to the allocator that this process has chosen.
pub struct Allocator;

// SAFETY: the choice never changes, so each block returns to the allocator that made it. Both have the caller's contract.
unsafe impl GlobalAlloc for Allocator {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        unsafe { if *USES_MIMALLOC { MiMalloc.alloc(layout) } else { System.alloc(layout) } }
    }

    unsafe fn alloc_zeroed(&self, layout: Layout) -> *mut u8 {
        unsafe { if *USES_MIMALLOC { MiMalloc.alloc_zeroed(layout) } else { System.alloc_zeroed(layout) } }
    }

    unsafe fn realloc(&self, block: *mut u8, layout: Layout, bytes: usize) -> *mut u8 {
        unsafe {
            if *USES_MIMALLOC {
                MiMalloc.realloc(block, layout, bytes)
            } else {
                System.realloc(block, layout, bytes)
            }
        }
    }

    unsafe fn dealloc(&self, block: *mut u8, layout: Layout) {
        unsafe {
            if *USES_MIMALLOC { MiMalloc.dealloc(block, layout) } else { System.dealloc(block, layout) }
        }
    }
}
