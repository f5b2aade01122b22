//! Plain values: ids, amounts, limits, answers. They do not depend on records or on the state.
//! Other crates use them through `holm-model`.

pub mod codes;
pub mod decimal;
pub mod defaults;
mod feature;
pub mod id;
pub mod legacy;
pub mod limits;
pub mod message;
pub mod message_pack;
pub mod reply;
pub mod resources;
pub mod secret;
pub mod shared;
pub mod version;
