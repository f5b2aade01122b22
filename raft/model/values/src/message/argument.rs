//! The values that the arguments of a code can have, and the types that convert to them.

use std::net::{IpAddr, Ipv4Addr};

use ipnet::Ipv4Net;

use super::{Message, TEXT_MAX, clipped};
use crate::id::{ClusterId, Epoch, NodeId, OperationId, Revision, VmId};
use crate::resources::ResourceClass;
use crate::secret::Digest;

/// The value of one argument.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Value {
    /// Within the range of `i64` or `u64`.
    Number(i128),
    /// A text, or a nested code.
    Message(Message),
    List(Vec<Value>),
}

impl Value {
    pub(super) fn is_too_long(&self) -> bool {
        match self {
            Self::Number(_) => false,
            Self::Message(Message::Text(text)) => text.len() > TEXT_MAX,
            Self::Message(Message::Coded(coded)) => coded.arguments().any(|(_, value)| value.is_too_long()),
            Self::List(items) => items.iter().any(Self::is_too_long),
        }
    }

    pub(super) fn clip(&self) -> Self {
        match self {
            Self::Number(number) => Self::Number(*number),
            Self::Message(message) => Self::Message(message.clip()),
            Self::List(items) => Self::List(items.iter().map(Self::clip).collect()),
        }
    }

    pub(super) fn equals_except_numbers(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Number(_), Self::Number(_)) => true,
            // The digits of a name count.
            (Self::Message(Message::Text(a)), Self::Message(Message::Text(b))) => clipped(a) == clipped(b),
            (Self::Message(a), Self::Message(b)) => a.equals_except_numbers(b),
            (Self::List(a), Self::List(b)) => {
                a.len() == b.len() && a.iter().zip(b).all(|(a, b)| a.equals_except_numbers(b))
            }
            _ => false,
        }
    }
}

/// A type that a code accepts as an argument.
pub trait Argument {
    fn value(&self) -> Value;
}

impl Argument for Message {
    fn value(&self) -> Value {
        Value::Message(self.clone())
    }
}

impl<T: Argument + ?Sized> Argument for &T {
    fn value(&self) -> Value {
        (**self).value()
    }
}

impl<T: Argument> Argument for [T] {
    fn value(&self) -> Value {
        Value::List(self.iter().map(T::value).collect())
    }
}

impl<T: Argument> Argument for Vec<T> {
    fn value(&self) -> Value {
        self.as_slice().value()
    }
}

macro_rules! arguments {
    (|$it:ident| $value:expr => $($type:ty),*) => {
        $(impl Argument for $type {
            fn value(&self) -> Value {
                let $it = self;
                $value
            }
        })*
    };
}

arguments!(|number| Value::Number((*number).into()) => u8, u16, u32, u64, i32, i64);
arguments!(|count| Value::Number(*count as i128) => usize);
arguments!(|counter| counter.0.value() => NodeId, Revision, Epoch);
arguments!(|text| Value::Message(Message::Text(text.to_string()))
    => str, String, char, ClusterId, VmId, OperationId, Digest, ResourceClass, IpAddr, Ipv4Addr, Ipv4Net);
