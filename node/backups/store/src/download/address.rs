//! Web addresses as users type them.

/// Whether `typed` is a web address.
pub fn is_address(typed: &str) -> bool {
    let scheme = typed.split_once("://").map(|(scheme, _)| scheme.to_ascii_lowercase());
    scheme.is_some_and(|scheme| scheme == "http" || scheme == "https")
}

/// Removes the login and the query of every address in `text`, because either can be a token. For texts that other users read.
pub fn hide_secrets(text: &str) -> String {
    let hidden = |word: &str| {
        let Some((scheme, rest)) = word.split_once("://") else { return word.to_owned() };
        let address = rest.trim_end_matches(|end: char| end.is_whitespace() || ":,.`)".contains(end));
        let (before, query) = address.split_at(address.find(['?', '#']).unwrap_or(address.len()));
        // An `@` after a `?` ends either a login or a part of the query.
        let shown = if query.contains('@') { "***" } else { before.rsplit('@').next().unwrap_or_default() };
        format!("{scheme}://{shown}{}", &rest[address.len()..])
    };
    text.split_inclusive(char::is_whitespace).map(hidden).collect()
}

/// Replaces the password in `address`, which may be malformed or lack its scheme.
pub fn hide_password(address: &str) -> String {
    let start = address.find("://").map_or(0, |at| at + 3);
    let (scheme, rest) = address.split_at(start);
    let (authority, path) = rest.split_at(rest.find(['/', '?', '#']).unwrap_or(rest.len()));
    let host = authority.rsplit('@').next().unwrap_or_default();
    // The login ends inside the authority, unless its password contains a `/`, `?` or `#` that is not encoded.
    let at = if is_host(host, path, host != authority) { authority.rfind('@') } else { rest.rfind('@') };
    match (authority.find(':'), at) {
        (Some(colon), Some(at)) if colon < at => format!("{scheme}{}:***{}", &rest[..colon], &rest[at..]),
        _ => address.to_owned(),
    }
}

/// Whether `host` is the server of an address, as in `mirror:8080/a@b`, and not a part of a login, as in
/// `user:1234/word@mirror/a`. In doubt it is not, so that the password stays hidden.
fn is_host(host: &str, path: &str, follows_login: bool) -> bool {
    let (name, port) = host.rsplit_once(':').map_or((host, None), |(name, port)| (name, Some(port)));
    let is_certain = name.contains(['.', '[']) || name == "localhost";
    // A server would follow an `@` in the first segment, and would have a port or a path.
    let server_follows = path.split_once('@').is_some_and(|(before, after)| {
        before.matches('/').count() <= 1 && (before.contains(' ') || after.contains(['/', ':']))
    });
    port.map_or(follows_login, |port| port.parse::<u16>().is_ok()) && (is_certain || !server_follows)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn logins_and_queries_are_hidden_from_other_users() {
        for (text, shown) in [
            (
                "cannot download http://token@host/a.img?sig=secret: 403",
                "cannot download http://host/a.img: 403",
            ),
            ("https://anna:se?cret@host/a.img", "https://***"),
            ("https://host/a.img?user=a@b&sig=secret", "https://***"),
            ("debian:13", "debian:13"),
        ] {
            assert_eq!(hide_secrets(text), shown);
        }
    }

    #[test]
    fn passwords_are_hidden_even_in_malformed_addresses() {
        for (address, shown) in [
            ("https://anna:secret@host/a.img", "https://anna:***@host/a.img"),
            ("http://anna@shop:se@c/r#et@host:80", "http://anna@shop:***@host:80"),
            ("ftp://anna:12/se cret@host", "ftp://anna:***@host"),
            ("http://anna:secret@mirror:8080/a@b.img", "http://anna:***@mirror:8080/a@b.img"),
            ("http://anna:secret@mirror.example/v@1/a.img", "http://anna:***@mirror.example/v@1/a.img"),
            ("http://anna:1234/word@mirror/a.img", "http://anna:***@mirror/a.img"),
            ("anna:secret@host:7460", "anna:***@host:7460"),
        ] {
            assert_eq!(hide_password(address), shown);
        }
        for address in [
            "http://mirror:8080/a@b.img",
            "http://mirror:8080/images/debian@12/a.img",
            "http://10.0.0.1:80/a@b",
            "http://[::1]:80/a@b",
            "http://host/a:b@c",
            "ssh://anna@host:22",
        ] {
            assert_eq!(hide_password(address), address);
        }
    }
}
