//! Signs people in at an OpenID Connect provider.

mod account;
mod attempt;
mod check;
mod error;
mod provider;
mod transport;

pub use self::account::Account;
pub use self::attempt::{ATTEMPT_TTL, Attempt, loopback_port};
pub use self::error::{Error, quoted};
pub use self::provider::{Cache, Provider, Settings, base_url};
