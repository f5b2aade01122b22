//! The text form of access tokens.

/// The prefix of every access token. Secret scanners use it to find leaked tokens.
pub const TOKEN_PREFIX: &str = "holm_";
