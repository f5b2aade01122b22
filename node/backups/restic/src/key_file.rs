//! The files in `keys/`, each of which holds the master key under one passphrase.

use std::time::SystemTime;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde::{Deserialize, Serialize};

use crate::crypto::{MasterKey, random};

/// scrypt's `N`, which takes 32 MiB.
const COST: u64 = 1 << 15;
/// A file that asks for more is not opened. restic itself uses up to 60 MiB.
const MEMORY_BYTES_MAX: u64 = 256 << 20;
const PASSES_MAX: u32 = 64;

#[derive(Serialize, Deserialize)]
struct KeyFile {
    created: String,
    #[serde(default)]
    username: String,
    #[serde(default)]
    hostname: String,
    kdf: String,
    #[serde(rename = "N")]
    cost: u64,
    r: u32,
    p: u32,
    salt: String,
    data: String,
}

#[derive(Serialize, Deserialize)]
struct StoredKey {
    mac: StoredMac,
    encrypt: String,
}

#[derive(Serialize, Deserialize)]
struct StoredMac {
    k: String,
    r: String,
}

/// A passphrase of 150 random bits that can be copied from paper: it has no `i`, `l`, `o` or `u`.
pub fn new_passphrase() -> String {
    const DIGITS: &[u8; 32] = b"0123456789abcdefghjkmnpqrstvwxyz";
    let group = |bytes: &[u8]| bytes.iter().map(|byte| char::from(DIGITS[usize::from(byte % 32)])).collect();
    random::<30>().chunks(5).map(group).collect::<Vec<String>>().join("-")
}

pub fn seal(key: &MasterKey, passphrase: &str) -> Vec<u8> {
    let mut file = KeyFile {
        created: humantime::format_rfc3339(SystemTime::now()).to_string(),
        username: "holm".to_owned(),
        hostname: "holm".to_owned(),
        kdf: "scrypt".to_owned(),
        cost: COST,
        r: 8,
        p: 1,
        salt: STANDARD.encode(random::<64>()),
        data: String::new(),
    };
    let [encrypt, k, r] = [&key.0[..32], &key.0[32..48], &key.0[48..]].map(|part| STANDARD.encode(part));
    let stored =
        serde_json::to_vec(&StoredKey { mac: StoredMac { k, r }, encrypt }).expect("strings are JSON");
    file.data = STANDARD.encode(file.derive(passphrase).expect("the parameters are valid").seal(&stored));
    serde_json::to_vec(&file).expect("strings and numbers are JSON")
}

/// None if the passphrase is wrong or the file is damaged.
pub fn open(file: &[u8], passphrase: &str) -> Option<MasterKey> {
    let file: KeyFile = serde_json::from_slice(file).ok()?;
    let plain = file.derive(passphrase)?.open(&STANDARD.decode(&file.data).ok()?)?;
    let StoredKey { mac, encrypt } = serde_json::from_slice(&plain).ok()?;
    let parts: Option<Vec<_>> =
        [encrypt, mac.k, mac.r].iter().map(|part| STANDARD.decode(part).ok()).collect();
    parts?.concat().try_into().ok().map(MasterKey)
}

impl KeyFile {
    fn derive(&self, passphrase: &str) -> Option<MasterKey> {
        let memory_bytes = self.cost.checked_mul(128 * u64::from(self.r))?;
        if self.kdf != "scrypt"
            || !self.cost.is_power_of_two()
            || memory_bytes > MEMORY_BYTES_MAX
            || self.p > PASSES_MAX
        {
            return None;
        }
        let parameters = scrypt::Params::new(self.cost.ilog2() as u8, self.r, self.p).ok()?;
        let mut key = [0; 64];
        scrypt::scrypt(passphrase.as_bytes(), &STANDARD.decode(&self.salt).ok()?, &parameters, &mut key)
            .ok()?;
        Some(MasterKey(key))
    }
}
