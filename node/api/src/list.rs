//! One page of a list.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// Number of items on a page if the client gives no limit.
pub const DEFAULT_LIMIT: u32 = 100;
/// Greatest number of items on a page.
pub const MAX_LIMIT: u32 = 1000;

/// One page of a list, in a stable order.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize, ToSchema)]
pub struct List<T> {
    pub items: Vec<T>,
    /// Value of `marker` for the next page. Null on the last page.
    pub next: Option<String>,
    /// Revision of the state that the page shows.
    pub revision: u64,
}
