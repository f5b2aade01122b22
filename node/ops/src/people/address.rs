//! Compares email addresses regardless of their case and their encoding. A match only bars or reports an account, and never
//! gives access. Unicode's tables change between releases, so apply compares only ASCII.

use holm_model::access::Person;
use icu_normalizer::DecomposingNormalizerBorrowed;
use unicase::UniCase;

/// The form of Unicode's compatibility caseless match (D146).
fn folded(text: &str) -> String {
    let step = |text: &str| {
        let folded = UniCase::unicode(text).to_folded_case();
        DecomposingNormalizerBorrowed::new_nfkd().normalize(&folded).into_owned()
    };
    step(&step(&DecomposingNormalizerBorrowed::new_nfd().normalize(text)))
}

pub fn is_same_address(one: &str, other: &str) -> bool {
    one.contains('@') && folded(one) == folded(other)
}

/// Whether `address` is one of the person's. Without an address, a provider often uses one as the user name.
pub fn has_address(person: &Person, address: &str) -> bool {
    let own = person.email.iter().chain(&person.user_name).chain(&person.other_addresses);
    own.chain([&person.name]).any(|it| is_same_address(it, address))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn case_and_encoding_of_an_address_do_not_matter() {
        for (one, other, expected) in [
            ("özlem@example.com", "ÖZLEM@Example.com", true),
            ("özlem@example.com", "O\u{308}zlem@example.com", true),
            ("strauß@example.com", "STRAUSS@example.com", true),
            ("νίκος@example.com", "ΝΊΚΟΣ@example.com", true),
            ("anna@example.com", "\u{ff41}nna@example.com", true),
            ("özlem@example.com", "ozlem@example.com", false),
            ("anna", "anna", false),
        ] {
            assert_eq!(is_same_address(one, other), expected, "{one} and {other}");
        }
    }
}
