//! The form in which a passphrase protects a backup. See README.md.

use icu_normalizer::{ComposingNormalizerBorrowed, DecomposingNormalizerBorrowed};

/// Some editors put it before UTF-8, and a person cannot type it.
const BYTE_ORDER_MARK: char = '\u{feff}';

/// The form that protects new data, and in which passphrases are compared.
pub fn normalised(passphrase: &str) -> String {
    let unmarked = passphrase.trim_start_matches(BYTE_ORDER_MARK);
    ComposingNormalizerBorrowed::new_nfc().normalize(unmarked).into_owned()
}

/// The forms that may protect stored data, the normalised one first.
///
/// Up to 0.7.0, a passphrase was not normalised. Up to 0.6.0, it kept its byte order mark.
pub fn stored_forms(passphrase: &str) -> Vec<String> {
    let unmarked = passphrase.trim_start_matches(BYTE_ORDER_MARK);
    let decomposed = DecomposingNormalizerBorrowed::new_nfd().normalize(unmarked).into_owned();
    let plain = [normalised(passphrase), unmarked.to_owned(), decomposed];
    let marked = plain.each_ref().map(|form| format!("{BYTE_ORDER_MARK}{form}"));
    let mut forms = Vec::new();
    for form in plain.into_iter().chain([passphrase.to_owned()]).chain(marked) {
        if !forms.contains(&form) {
            forms.push(form);
        }
    }
    forms
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_encoding_of_a_passphrase_changes() {
        assert_eq!(normalised("\u{feff}Cafe\u{301} m²"), "Caf\u{e9} m²");
    }

    #[test]
    fn each_stored_form_is_tried_once() {
        assert_eq!(stored_forms("a"), ["a", "\u{feff}a"]);
        assert_eq!(stored_forms("\u{e9}"), ["\u{e9}", "e\u{301}", "\u{feff}\u{e9}", "\u{feff}e\u{301}"]);
        let mixed = "\u{e9}e\u{301}";
        assert_eq!(stored_forms(mixed)[..3], ["\u{e9}\u{e9}", mixed, "e\u{301}e\u{301}"]);
    }
}
