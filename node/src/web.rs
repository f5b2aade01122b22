//! The node's state for browsers. The routes that use it are in `http`.

pub mod certificate;
mod page;
mod self_signed;
pub mod sessions;

use std::sync::Arc;

pub use self::certificate::{Certificate, PemFiles};
pub use self::page::{EmbeddedFiles, Page};
pub use self::sessions::Sessions;

/// The web page of this node.
pub struct Web {
    pub page: Page,
    pub sessions: Arc<Sessions>,
    /// None unless the node serves `web.listen`.
    pub certificate: Option<Arc<Certificate>>,
}
