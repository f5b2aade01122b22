//! The paths under which a top serves the API of its cells.

/// The top's path for `path` of `cell`. `path` begins with a slash, and can have a query.
pub fn target(cell: &str, path: &str) -> String {
    format!("/v1/cells/{cell}/api{path}")
}

/// The reverse of [`target`]. Nothing is decoded, because routes are matched without decoding too.
pub fn split(path: &str) -> Option<(&str, &str)> {
    let (cell, rest) = path.strip_prefix("/v1/cells/")?.split_once('/')?;
    Some((cell, rest.strip_prefix("api").filter(|inner| inner.starts_with('/'))?))
}
