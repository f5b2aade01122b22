//! Single sign-on: the provider's settings, the rights of its groups, and sign-ins.

pub mod groups;
pub mod settings;
pub mod sign_in;
