//! The form in which lists and lookups handle operations of all kinds.

use holm_model::Revision;

pub struct Rendered {
    /// Lists are in this order.
    pub began: Revision,
    /// Whether the operation is hidden from callers that are limited to one project.
    pub is_cluster_wide: bool,
    pub operation: holm_api::Operation,
}
