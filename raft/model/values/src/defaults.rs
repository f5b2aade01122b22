//! Recognises fields with their default value: snapshots and entries leave them out, so that binaries which do not know
//! the field write the same bytes.

/// Whether `value` is the default of its type, for `skip_serializing_if`.
pub fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}
