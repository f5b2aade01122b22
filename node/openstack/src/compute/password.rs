//! Hashes `adminPass`, so that neither the log nor the seed disk has the password itself.

use holm_api::password::SALT_BYTES;
use holm_node_ops::{Failure, Result, run_blocking};

/// libxcrypt refuses longer passwords, and the work grows with the square of the length.
const BYTES_MAX: usize = 511;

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
        let salt = ring::rand::generate::<[u8; SALT_BYTES]>(&ring::rand::SystemRandom::new())
            .expect("the kernel has random bytes");
        Some(holm_api::password::hash(&password, &salt.expose()))
    })
    .await
}
