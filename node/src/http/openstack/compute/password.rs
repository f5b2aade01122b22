//! Hashes `adminPass`, so that neither the log nor the seed disk has the password itself.

use sha_crypt::{Params, PasswordHasher, ShaCrypt};

use crate::ops::{Failure, Result, run_blocking};

/// libxcrypt refuses longer passwords, and the work grows with the square of the length.
const BYTES_MAX: usize = 511;
const ROUNDS: u32 = 100_000;
/// Their text has 16 characters, and crypt(3) ignores any further ones.
const SALT_BYTES: usize = 12;

/// None for an empty password.
pub async fn hash(password: &str) -> Result<Option<String>> {
    if password.len() > BYTES_MAX || password.contains('\0') {
        return Err(Failure::invalid(
            "adminPass",
            format!("must have at most {BYTES_MAX} bytes, and no NUL character"),
        ));
    }
    if password.is_empty() {
        return Ok(None);
    }
    let password = password.to_owned();
    run_blocking(move || {
        let salt = ring::rand::generate::<[u8; 16]>(&ring::rand::SystemRandom::new())
            .expect("the kernel has random bytes");
        let hasher = ShaCrypt::from(Params::new(ROUNDS).expect("the rounds are in range"));
        let hash = hasher.hash_password_with_salt(password.as_bytes(), &salt.expose()[..SALT_BYTES]);
        Some(hash.expect("the salt is valid").as_str().to_owned())
    })
    .await
}
