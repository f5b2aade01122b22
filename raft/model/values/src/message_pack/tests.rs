use std::collections::BTreeMap;
use std::fmt::Debug;

use serde::de::{DeserializeOwned, IgnoredAny};
use serde::{Deserialize, Serialize};

use super::{decode, decode_unnamed, encode};
use crate::secret::Digest;

#[derive(Debug, PartialEq, Serialize, Deserialize)]
enum Shape {
    Unit,
    Newtype(Option<Box<Shape>>),
    Tuple(u8, bool),
    Struct { name: String, digest: Digest, networks: Vec<ipnet::IpNet> },
}

fn shapes() -> Vec<Shape> {
    let networks = vec!["10.0.0.0/8".parse().unwrap(), "fd00::/64".parse().unwrap()];
    vec![
        Shape::Unit,
        Shape::Newtype(None),
        Shape::Newtype(Some(Box::new(Shape::Unit))),
        Shape::Tuple(200, true),
        Shape::Struct { name: "café".to_owned(), digest: Digest([7; 32]), networks },
    ]
}

fn assert_round_trip<T: Serialize + DeserializeOwned + PartialEq + Debug>(value: T) {
    assert_eq!(decode::<T>(&encode(&value)).unwrap(), value);
    assert_eq!(decode_unnamed::<T>(&rmp_serde::to_vec(&value).unwrap()).unwrap(), value);
}

#[test]
fn every_kind_of_variant_is_decoded() {
    assert_round_trip(shapes());
}

#[test]
fn integers_of_every_width_are_decoded() {
    for bits in 0..64 {
        assert_round_trip((1_u64 << bits, u64::MAX >> bits));
        assert_round_trip((i64::MIN >> bits, (i64::MIN >> bits).saturating_sub(1), i64::MAX >> bits));
    }
}

#[test]
fn integer_out_of_range_is_refused() {
    assert!(decode::<u8>(&encode(&256)).is_err());
    assert!(decode::<u64>(&encode(&-1)).is_err());
    assert!(decode::<i64>(&encode(&u64::MAX)).is_err());
}

#[test]
fn lengths_of_every_width_are_decoded() {
    for length in [0, 15, 16, 31, 32, 255, 256, 65_535, 65_536] {
        assert_round_trip("x".repeat(length));
        assert_round_trip(vec![true; length]);
        assert_round_trip((0..length).map(|n| (n, ())).collect::<BTreeMap<_, _>>());
        let bytes = vec![7; length];
        let mut binary = Vec::new();
        rmp::encode::write_bin(&mut binary, &bytes).unwrap();
        assert_eq!(decode::<&[u8]>(&binary).unwrap(), bytes);
    }
}

#[test]
fn unknown_fields_of_any_type_are_skipped() {
    #[derive(Debug, PartialEq, Deserialize)]
    struct Known {
        z: u8,
    }
    let float = [0xcb, 0, 0, 0, 0, 0, 0, 0, 0];
    for unknown in [&encode(&shapes())[..], &float, &[0xd5, 1, 0, 0], &[0xc7, 3, 1, 0, 0, 0]] {
        let bytes = [&[0x82, 0xa1, b'a'], unknown, &[0xa1, b'z', 9]].concat();
        assert_eq!(decode::<Known>(&bytes).unwrap(), Known { z: 9 });
    }
}

#[test]
fn unnamed_struct_may_lack_defaults_but_has_no_extra_fields() {
    #[derive(Debug, PartialEq, Deserialize)]
    struct Pair {
        first: u8,
        #[serde(default)]
        second: u8,
    }
    assert_eq!(decode_unnamed::<Pair>(&[0x91, 7]).unwrap(), Pair { first: 7, second: 0 });
    assert_eq!(decode_unnamed::<Pair>(&[0x93, 7, 8, 9]).unwrap_err().to_string(), "expected fewer elements");
}

#[test]
fn truncated_data_is_refused() {
    let bytes = encode(&shapes());
    for length in 0..bytes.len() {
        assert!(decode::<Vec<Shape>>(&bytes[..length]).is_err(), "{length} bytes");
        assert!(decode::<IgnoredAny>(&bytes[..length]).is_err(), "{length} bytes");
    }
}

#[test]
fn tuple_with_extra_elements_is_refused() {
    assert!(decode::<(u8, u8)>(&encode(&(1, 2, 3))).is_err());
}

#[test]
fn endless_nesting_is_refused() {
    let bytes = b"\x81\xa7Newtype".repeat(100_000);
    assert_eq!(decode::<Shape>(&bytes).unwrap_err().to_string(), "expected fewer levels of nesting");
}
