//! The hashes of console passwords.

/// cloud-init takes a text with any other beginning for the password itself.
const SCHEMES: [&str; 4] = ["$2a$", "$2y$", "$5$", "$6$"];
const HASH_MAX: usize = 160;
const SHORTEST_DIGEST: usize = 43;

/// The reason for which [`checked_hash`] refuses a text. It never quotes the text, which may be a password.
pub const NOT_A_HASH: &str = "must be a bcrypt or SHA-512 hash, for example from `openssl passwd -6`";

/// Returns the hash as cloud-init recognises it, or none if `text` is not a supported hash.
pub fn checked_hash(text: &str) -> Option<String> {
    let text = text.trim();
    // These two prefixes name the same algorithm.
    let hash = text.strip_prefix("$2b$").map_or_else(|| text.to_owned(), |rest| format!("$2y${rest}"));
    let (salt, digest) = SCHEMES.iter().find_map(|scheme| hash.strip_prefix(scheme))?.rsplit_once('$')?;
    let is_plain = hash.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"$./=".contains(&byte));
    (is_plain && !salt.is_empty() && digest.len() >= SHORTEST_DIGEST && hash.len() <= HASH_MAX)
        .then_some(hash)
}
