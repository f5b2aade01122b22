//! Conditions and actions from which rules are built.

use crate::nft::expression::{Connection, Expression, Header, Meta, Register, Verdict};
use crate::nft::table::interface;

/// The expressions of a rule, in order.
pub type Rule = Vec<Expression>;

pub const REGISTER: Register = Register::FIRST;

pub fn compare(value: &[u8]) -> Expression {
    Expression::Compare { register: REGISTER, is_equal: true, value: value.to_vec() }
}

pub fn differ(value: &[u8]) -> Expression {
    Expression::Compare { register: REGISTER, is_equal: false, value: value.to_vec() }
}

pub fn load(header: Header, offset: u8, length: u8) -> Expression {
    Expression::Payload { header, offset, length, to: REGISTER }
}

pub fn comes_through(prefix: &str) -> [Expression; 2] {
    [Expression::Meta { key: Meta::InterfaceIn, to: REGISTER }, compare(prefix.as_bytes())]
}

pub fn leaves_through(prefix: &str) -> [Expression; 2] {
    [Expression::Meta { key: Meta::InterfaceOut, to: REGISTER }, compare(prefix.as_bytes())]
}

/// As [`comes_through`], for exactly this name.
pub fn arrives_at(name: &str) -> [Expression; 2] {
    [Expression::Meta { key: Meta::InterfaceIn, to: REGISTER }, compare(&interface(name))]
}

/// As [`leaves_through`], for exactly this name.
pub fn leaves_at(name: &str) -> [Expression; 2] {
    [Expression::Meta { key: Meta::InterfaceOut, to: REGISTER }, compare(&interface(name))]
}

/// Whether the connection was made to a published port.
pub fn is_published() -> [Expression; 3] {
    const DESTINATION_TRANSLATED: u32 = 1 << 5;
    connection(Connection::Status, DESTINATION_TRANSLATED)
}

pub fn is_udp_to(port: u16) -> [Expression; 4] {
    [load(Header::Network, 9, 1), compare(&[17]), load(Header::Transport, 2, 2), compare(&port.to_be_bytes())]
}

/// Whether the connection has one of these bits.
pub fn connection(key: Connection, bits: u32) -> [Expression; 3] {
    let mask = Expression::Mask { register: REGISTER, mask: bits.to_ne_bytes().to_vec() };
    [Expression::Connection { key, to: REGISTER }, mask, differ(&[0; 4])]
}

pub const DROP: [Expression; 1] = [Expression::Verdict(Verdict::Drop)];
pub const ACCEPT: [Expression; 1] = [Expression::Verdict(Verdict::Accept)];

pub fn rule<const N: usize>(parts: [&[Expression]; N]) -> Rule {
    parts.concat()
}
