//! Whether two names probably belong to one person. This only decides what a removal reports, and never gives or ends access.

use holm_model::access::Person;

/// With more lost letters, a name would match too many others.
const DASHES_MAX: usize = 4;

/// A name without its case, accents and punctuation. An address has two parts.
#[derive(Debug, PartialEq, Eq)]
pub struct Likeness {
    user: String,
    domain: String,
}

/// German also writes `ü` as `ue`.
fn plain(text: &str) -> String {
    let mut ascii = deunicode::deunicode(text).to_ascii_lowercase();
    ascii.retain(|c| c.is_ascii_alphanumeric());
    ascii.replace("ae", "a").replace("oe", "o").replace("ue", "u")
}

/// Whether `name` fits the account of a person who has not signed in since release 0.6.0.
pub fn has_lost_letters_of(person: &Person, name: &str) -> bool {
    !person.issuer.is_empty()
        && person.user_name.is_none()
        && person.full_name.is_none()
        && may_be_spelling(&person.name, name)
}

/// Whether release 0.6.0 can have made `stored` of a name that is `spelled` in Latin letters. It dropped other letters at the
/// beginning of a name, and replaced the later ones by `-`.
fn may_be_spelling(stored: &str, spelled: &str) -> bool {
    fn matches(pattern: &[u8], text: &[u8]) -> bool {
        match pattern.split_first() {
            None => text.is_empty(),
            Some((b'-', rest)) => {
                (1..=2).any(|length| text.get(length..).is_some_and(|it| matches(rest, it)))
            }
            Some((letter, rest)) => text.first() == Some(letter) && matches(rest, &text[1..]),
        }
    }
    let user = spelled.split('@').next().unwrap_or(spelled);
    let (stored, user) = (stored.to_ascii_lowercase(), deunicode::deunicode(user).to_ascii_lowercase());
    let dashes = stored.matches('-').count();
    (1..=DASHES_MAX).contains(&dashes)
        && stored.len() > 3 * dashes
        && (0..=2)
            .any(|dropped| user.as_bytes().get(dropped..).is_some_and(|it| matches(stored.as_bytes(), it)))
}

impl Likeness {
    pub fn of(name: &str) -> Self {
        // Active Directory also writes `DOMAIN\user`.
        let name = name.rsplit('\\').next().unwrap_or(name);
        let (user, domain) = name.split_once('@').unwrap_or((name, ""));
        Self { user: plain(user), domain: plain(domain) }
    }

    /// The possible holders in a name such as `dora-laptop`, `laptop-dora` or `dora2`.
    pub fn of_device_token(name: &str) -> Vec<Self> {
        let holders = [
            name.rsplit_once(['-', '_']).map(|(holder, _)| holder),
            name.split_once(['-', '_']).map(|(_, holder)| holder),
            Some(name.trim_end_matches(|c: char| c.is_ascii_digit())),
        ];
        holders.into_iter().flatten().filter(|_| !name.contains('@')).map(Self::of).collect()
    }

    /// The names that people see, with the family name first and last.
    pub fn of_shown(person: &Person) -> Vec<Self> {
        let names = person.display_name.iter().chain(&person.full_name).flat_map(|name| {
            let latin = deunicode::deunicode(name);
            [Self::of(&latin), Self::of(&latin.split_whitespace().rev().collect::<String>())]
        });
        names.collect()
    }

    /// All names of a person. Holm has replaced the `@` in the name of an account without a verified address by `-`, and may
    /// have appended a number.
    pub fn of_person(person: &Person) -> Vec<Self> {
        let mut names = vec![person.name.clone()];
        if !person.issuer.is_empty() && !person.name.contains('@') {
            let numbered =
                person.name.rsplit_once('-').filter(|(_, it)| it.parse::<u32>().is_ok_and(|n| n > 1));
            let stem = numbered.map_or(&*person.name, |(stem, _)| stem);
            let ats = stem.match_indices('-').map(|(at, _)| at).filter(|at| stem[*at..].contains('.'));
            names.extend(ats.map(|at| format!("{}@{}", &stem[..at], &stem[at + 1..])));
            names.extend((stem != "person").then(|| stem.to_owned()));
        }
        let reported =
            [&person.email, &person.user_name].into_iter().flatten().chain(&person.other_addresses);
        names.iter().chain(reported).map(|name| Self::of(name)).collect()
    }

    /// Addresses in different domains are different people.
    pub fn resembles(&self, other: &Self) -> bool {
        !self.user.is_empty()
            && self.user == other.user
            && (self.domain == other.domain || self.domain.is_empty() || other.domain.is_empty())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn account(name: &str, user_name: Option<&str>) -> Person {
        Person {
            id: Default::default(),
            issuer: "issuer".into(),
            subject: "1".into(),
            name: name.into(),
            email: None,
            groups: Default::default(),
            signed_in_at: None,
            removed_at: None,
            revision: Default::default(),
            display_name: None,
            full_name: None,
            user_name: user_name.map(str::to_owned),
            other_addresses: Default::default(),
            token_names: Default::default(),
        }
    }

    #[test]
    fn name_from_the_previous_release_matches_its_spellings() {
        for (stored, spelled, expected) in [
            ("zlem.-elik", "özlem.çelik", true),
            ("zlem.-elik", "ozlem.celik@shops.example", true),
            ("j-rgen.m-ller", "juergen.mueller", true),
            ("j-rgen.m-ller", "jan.mueller", false),
            ("anna", "hanna", false),
        ] {
            assert_eq!(may_be_spelling(stored, spelled), expected, "{stored} and {spelled}");
        }
    }

    #[test]
    fn token_resembles_the_account_of_its_holder() {
        for (token, name, user_name, expected) in [
            ("tom@shops.example", "tom-shops.example", None, true),
            ("tom", "tom-shops.example-2", None, true),
            ("anna-lena@my-shop.example", "anna-lena-my-shop.example", None, true),
            ("anna", "anna@shops.example", None, true),
            ("anna", "Anna-2", None, true),
            ("ozlem.celik", "zlem.-elik", Some("özlem.çelik"), true),
            ("tom", "Tom-Tailor", Some("SHOPS\\tom"), true),
            ("anna@supplier.example", "anna@shops.example", None, false),
            ("juergen.mueller", "jurgen.muller", None, true),
            ("anna", "anna-lena", None, false),
            ("anna", "hanna@shops.example", None, false),
            ("person", "person-2", None, false),
        ] {
            let names = Likeness::of_person(&account(name, user_name));
            assert_eq!(
                names.iter().any(|it| it.resembles(&Likeness::of(token))),
                expected,
                "{token} and {name}"
            );
        }
    }
}
