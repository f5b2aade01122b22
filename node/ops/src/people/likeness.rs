//! Whether two names probably belong to one person. This only decides what a removal reports, and never gives or ends access.

use holm_model::access::Person;

/// A name without its case, accents and punctuation. An address has two parts.
#[derive(Debug, PartialEq, Eq)]
pub struct Likeness {
    user: String,
    domain: String,
}

impl Likeness {
    pub fn of(name: &str) -> Self {
        let plain = |text: &str| {
            let ascii = deunicode::deunicode(text);
            ascii.chars().filter(char::is_ascii_alphanumeric).map(|c| c.to_ascii_lowercase()).collect()
        };
        // Active Directory also writes `DOMAIN\user`.
        let name = name.rsplit('\\').next().unwrap_or(name);
        let (user, domain) = name.split_once('@').unwrap_or((name, ""));
        Self { user: plain(user), domain: plain(domain) }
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
