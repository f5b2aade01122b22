//! MessagePack, which `rmp-serde` encodes and this module decodes.
//!
//! The deserializer of `rmp-serde` accepts every MessagePack type for every Rust type, so the compiler generates a complete
//! parser for each type of the model. This one parses in [`Reader`], which is not generic, and accepts only the form that
//! each type is written in. It does not read floats or extensions, but it can skip them.

mod reader;

use serde::Serialize;
use serde::de::{self, Deserialize, DeserializeSeed, Visitor};

pub use self::reader::Error;
use self::reader::{Reader, Token};

type Result<T> = std::result::Result<T, Error>;

/// Most entries fit into this, so their buffer does not need to grow.
const USUAL_BYTES: usize = 512;

/// Encodes `value` with the names of its fields, so that it can still be read after fields were added.
pub fn encode(value: &impl Serialize) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(USUAL_BYTES);
    rmp_serde::encode::write_named(&mut bytes, value).expect("plain data always encodes into memory");
    bytes
}

/// Decodes the value at the beginning of `bytes`.
///
/// # Errors
/// When the bytes are not a value of this type.
pub fn decode<'de, T: Deserialize<'de>>(bytes: &'de [u8]) -> Result<T> {
    T::deserialize(&mut Decoder::<true>(Reader::new(bytes)))
}

/// Decodes a value whose structs are arrays without field names, as `rmp_serde::to_vec` writes them.
///
/// # Errors
/// When the bytes are not a value of this type.
pub fn decode_unnamed<'de, T: Deserialize<'de>>(bytes: &'de [u8]) -> Result<T> {
    T::deserialize(&mut Decoder::<false>(Reader::new(bytes)))
}

/// Reads structs as maps if `NAMED`, and otherwise as arrays. As a constant, it lets the compiler omit the other form.
struct Decoder<'de, const NAMED: bool>(Reader<'de>);

/// Implements methods that read one value with `$read` and pass it to `$visit`.
macro_rules! scalars {
    ($($read:ident => $visit:ident for $($method:ident)+;)+) => {$($(
        fn $method<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value> {
            visitor.$visit(self.0.$read()?)
        }
    )+)+};
}

impl<'de, const NAMED: bool> de::Deserializer<'de> for &mut Decoder<'de, NAMED> {
    type Error = Error;

    fn is_human_readable(&self) -> bool {
        false
    }

    scalars! {
        boolean => visit_bool for deserialize_bool;
        unsigned => visit_u64 for deserialize_u8 deserialize_u16 deserialize_u32 deserialize_u64;
        signed => visit_i64 for deserialize_i8 deserialize_i16 deserialize_i32 deserialize_i64;
        text => visit_borrowed_str for deserialize_char deserialize_str deserialize_string deserialize_identifier;
        binary => visit_borrowed_bytes for deserialize_bytes deserialize_byte_buf;
    }

    serde::forward_to_deserialize_any! { f32 f64 unit }

    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value> {
        match self.0.token()? {
            Token::Nil => visitor.visit_unit(),
            Token::Boolean(value) => visitor.visit_bool(value),
            Token::Unsigned(value) => visitor.visit_u64(value),
            Token::Signed(value) => visitor.visit_i64(value),
            Token::Text(text) => visitor.visit_borrowed_str(reader::utf8(text)?),
            Token::Binary(bytes) => visitor.visit_borrowed_bytes(bytes),
            Token::Array(length) => Items::enter(self, length)?.visit_seq(visitor),
            Token::Map(length) => Items::enter(self, length)?.visit_map(visitor),
            Token::Unsupported => Err(Error::expected("a value other than a float or an extension")),
        }
    }

    fn deserialize_ignored_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value> {
        self.0.skip()?;
        visitor.visit_unit()
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value> {
        if self.0.take_nil() { visitor.visit_none() } else { visitor.visit_some(self) }
    }

    fn deserialize_unit_struct<V: Visitor<'de>>(self, _: &str, visitor: V) -> Result<V::Value> {
        self.deserialize_ignored_any(visitor)
    }

    fn deserialize_newtype_struct<V: Visitor<'de>>(self, _: &str, visitor: V) -> Result<V::Value> {
        visitor.visit_newtype_struct(self)
    }

    fn deserialize_seq<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value> {
        Items::array(self)?.visit_seq(visitor)
    }

    fn deserialize_tuple<V: Visitor<'de>>(self, _: usize, visitor: V) -> Result<V::Value> {
        self.deserialize_seq(visitor)
    }

    fn deserialize_tuple_struct<V: Visitor<'de>>(self, _: &str, _: usize, visitor: V) -> Result<V::Value> {
        self.deserialize_seq(visitor)
    }

    fn deserialize_map<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value> {
        Items::map(self)?.visit_map(visitor)
    }

    fn deserialize_struct<V: Visitor<'de>>(self, _: &str, _: &[&str], visitor: V) -> Result<V::Value> {
        if NAMED { self.deserialize_map(visitor) } else { self.deserialize_seq(visitor) }
    }

    #[inline(never)]
    fn deserialize_enum<V: Visitor<'de>>(self, _: &str, _: &[&str], visitor: V) -> Result<V::Value> {
        let has_data = self.0.enter_variant()?;
        let value = visitor.visit_enum(Variant { decoder: self, has_data });
        self.0.leave();
        value
    }
}

/// The remaining elements of an array, or entries of a map. Their visitors are never inlined, because the optimiser
/// would merge the decoders of all nested types into one function and then need minutes for it.
struct Items<'a, 'de, const NAMED: bool> {
    decoder: &'a mut Decoder<'de, NAMED>,
    left: u32,
}

impl<'a, 'de, const NAMED: bool> Items<'a, 'de, NAMED> {
    fn array(decoder: &'a mut Decoder<'de, NAMED>) -> Result<Self> {
        let Token::Array(length) = decoder.0.token()? else { return Err(Error::expected("an array")) };
        Self::enter(decoder, length)
    }

    fn map(decoder: &'a mut Decoder<'de, NAMED>) -> Result<Self> {
        let Token::Map(length) = decoder.0.token()? else { return Err(Error::expected("a map")) };
        Self::enter(decoder, length)
    }

    fn enter(decoder: &'a mut Decoder<'de, NAMED>, left: u32) -> Result<Self> {
        decoder.0.enter()?;
        Ok(Self { decoder, left })
    }

    fn leave(self) -> Result<()> {
        self.decoder.0.leave();
        if self.left == 0 { Ok(()) } else { Err(Error::expected("fewer elements")) }
    }

    #[inline(never)]
    fn visit_seq<V: Visitor<'de>>(mut self, visitor: V) -> Result<V::Value> {
        let value = visitor.visit_seq(&mut self)?;
        self.leave()?;
        Ok(value)
    }

    #[inline(never)]
    fn visit_map<V: Visitor<'de>>(mut self, visitor: V) -> Result<V::Value> {
        let value = visitor.visit_map(&mut self)?;
        self.leave()?;
        Ok(value)
    }

    fn next<T: DeserializeSeed<'de>>(&mut self, seed: T) -> Result<Option<T::Value>> {
        let Some(left) = self.left.checked_sub(1) else { return Ok(None) };
        self.left = left;
        match seed.deserialize(&mut *self.decoder) {
            Ok(value) => Ok(Some(value)),
            Err(error) => Err(error),
        }
    }
}

impl<'de, const NAMED: bool> de::SeqAccess<'de> for &mut Items<'_, 'de, NAMED> {
    type Error = Error;

    fn next_element_seed<T: DeserializeSeed<'de>>(&mut self, seed: T) -> Result<Option<T::Value>> {
        self.next(seed)
    }

    fn size_hint(&self) -> Option<usize> {
        self.left.try_into().ok()
    }
}

impl<'de, const NAMED: bool> de::MapAccess<'de> for &mut Items<'_, 'de, NAMED> {
    type Error = Error;

    fn next_key_seed<K: DeserializeSeed<'de>>(&mut self, seed: K) -> Result<Option<K::Value>> {
        self.next(seed)
    }

    fn next_value_seed<V: DeserializeSeed<'de>>(&mut self, seed: V) -> Result<V::Value> {
        seed.deserialize(&mut *self.decoder)
    }
}

/// A variant of an enum: its bare name, or a map from its name to its data.
struct Variant<'a, 'de, const NAMED: bool> {
    decoder: &'a mut Decoder<'de, NAMED>,
    has_data: bool,
}

impl<'a, 'de, const NAMED: bool> Variant<'a, 'de, NAMED> {
    fn data(self) -> Result<&'a mut Decoder<'de, NAMED>> {
        if self.has_data { Ok(self.decoder) } else { Err(Error::expected("a variant with data")) }
    }
}

impl<'de, const NAMED: bool> de::EnumAccess<'de> for Variant<'_, 'de, NAMED> {
    type Error = Error;
    type Variant = Self;

    fn variant_seed<V: DeserializeSeed<'de>>(self, seed: V) -> Result<(V::Value, Self)> {
        Ok((seed.deserialize(&mut *self.decoder)?, self))
    }
}

impl<'de, const NAMED: bool> de::VariantAccess<'de> for Variant<'_, 'de, NAMED> {
    type Error = Error;

    fn unit_variant(self) -> Result<()> {
        if !self.has_data || self.decoder.0.take_nil() {
            Ok(())
        } else {
            Err(Error::expected("a variant without data"))
        }
    }

    fn newtype_variant_seed<T: DeserializeSeed<'de>>(self, seed: T) -> Result<T::Value> {
        seed.deserialize(self.data()?)
    }

    fn tuple_variant<V: Visitor<'de>>(self, _: usize, visitor: V) -> Result<V::Value> {
        Items::array(self.data()?)?.visit_seq(visitor)
    }

    fn struct_variant<V: Visitor<'de>>(self, _: &[&str], visitor: V) -> Result<V::Value> {
        de::Deserializer::deserialize_struct(self.data()?, "", &[], visitor)
    }
}

#[cfg(test)]
mod tests;
