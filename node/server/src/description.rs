//! The description of one route for the OpenAPI document. Only tests use it.

use utoipa::__dev::{SchemaReferences, Tags};
use utoipa::openapi::path::Operation;
use utoipa::openapi::{HttpMethod, RefOr, Schema};

/// The named schemas that operations refer to.
type Schemas = Vec<(String, RefOr<Schema>)>;
pub type Describe = fn(&mut Schemas) -> (Vec<HttpMethod>, Operation);

/// The operation that `#[utoipa::path]` has described as `P`.
pub fn describe<P>(schemas: &mut Schemas) -> (Vec<HttpMethod>, Operation)
where
    P: utoipa::Path + SchemaReferences + Tags<'static>,
{
    P::schemas(schemas);
    (P::methods(), tagged(P::operation(), &P::tags()))
}

fn tagged(mut operation: Operation, tags: &[&str]) -> Operation {
    operation.tags.get_or_insert_default().extend(tags.iter().map(|tag| (*tag).to_owned()));
    operation
}
