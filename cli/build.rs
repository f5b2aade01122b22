//! Provides the version and the commit for `holm --version`.

#[path = "../node/build/version.rs"]
mod version;

fn main() {
    version::export();
}
