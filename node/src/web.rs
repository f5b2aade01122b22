//! The node's state for browsers. The routes that use it are in `http`.

mod page;
mod sessions;

use parking_lot::Mutex;

pub use self::page::{EmbeddedFiles, Page};
pub use self::sessions::{LINK_TTL, Sessions};

/// The web page of this node.
pub struct Web {
    pub page: Page,
    pub sessions: Mutex<Sessions>,
}
