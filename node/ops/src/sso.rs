//! Single sign-on: the provider's settings, the rights of its groups, and sign-ins.

mod account;
pub mod groups;
pub mod settings;
pub mod sign_in;
pub mod trial;
