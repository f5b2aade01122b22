//! The hashes of console passwords.

use sha_crypt::{Params, PasswordHasher, ShaCrypt};

/// The same as in the web page. A guest needs less than a tenth of a second to check the hash.
const ROUNDS: u32 = 100_000;
/// Their text has 16 characters, and crypt(3) ignores any further ones.
pub const SALT_BYTES: usize = 12;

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

/// Hashes with SHA-512 crypt. Guests whose crypt(3) is that of glibc, such as RHEL 7 and Ubuntu 18.04, cannot verify bcrypt.
pub fn hash(password: &str, salt: &[u8; SALT_BYTES]) -> String {
    let hasher = ShaCrypt::from(Params::new(ROUNDS).expect("the rounds are in range"));
    hasher.hash_password_with_salt(password.as_bytes(), salt).expect("the salt is valid").as_str().to_owned()
}

/// A warning for a hash that only some guests can verify.
pub fn warning(hash: &str) -> Option<&'static str> {
    hash.starts_with("$2").then_some(
        "older guests, such as RHEL 7, Debian 10 and Ubuntu 18.04, cannot verify a bcrypt hash. For those, make the hash with \
         `openssl passwd -6`",
    )
}
