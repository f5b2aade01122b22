//! The node's state for browsers. The routes that use it are in `http`.

mod page;

pub use self::page::{EmbeddedFiles, Page};

/// The web page of this node.
pub struct Web {
    pub page: Page,
}
