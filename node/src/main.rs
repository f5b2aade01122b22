//! `holmd`, the Holm daemon.

mod allocator;

#[global_allocator]
static ALLOCATOR: allocator::Allocator = allocator::Allocator;

fn main() -> std::process::ExitCode {
    holm_node::commands::main()
}
