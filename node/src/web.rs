//! The node's state for browsers. The routes that use it are in `http`.

pub mod certificate;
mod page;
mod self_signed;
mod sessions;

use std::sync::Arc;

use parking_lot::Mutex;

pub use self::certificate::{Certificate, PemFiles};
pub use self::page::{EmbeddedFiles, Page};
pub use self::sessions::{LINK_TTL, Sessions};

/// The web page of this node.
pub struct Web {
    pub page: Page,
    pub sessions: Mutex<Sessions>,
    /// None unless the node serves `web.listen`.
    pub certificate: Option<Arc<Certificate>>,
}
