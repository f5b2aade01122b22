//! `holmd`, the Holm daemon.

mod allocator;

#[global_allocator]
static ALLOCATOR: allocator::Allocator = allocator::Allocator;

/// The web page, which `build/main.rs` builds.
static PAGE: holm_node_base::web::EmbeddedFiles = include!(concat!(env!("OUT_DIR"), "/page.rs"));

fn main() -> std::process::ExitCode {
    holm_node::commands::main(PAGE, holm_macros::version!())
}
