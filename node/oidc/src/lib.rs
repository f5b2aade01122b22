//! Signs people in at an OpenID Connect provider.

mod account;
mod attempt;
mod check;
mod error;
mod provider;
mod transport;

pub use self::account::{Account, SignedAccount};
pub use self::attempt::{ATTEMPT_TTL, Attempt, Recipient, recipient};
pub use self::error::{Error, quoted};
pub use self::provider::{Cache, Provider, Settings, base_url};
