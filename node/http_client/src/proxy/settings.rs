//! Chooses the proxy for an address, by the rules in the section ENVIRONMENT of curl's manual.

use std::io;
use std::net::IpAddr;

use ipnet::IpNet;
use ureq::Proxy;
use ureq::http::Uri;

/// The name and the value of a variable.
type Variable = (&'static str, String);

/// Which variables choose the proxy.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Proxies {
    Never,
    AsCurl,
    /// As curl, but a scheme without a variable uses that of the other one, both spellings of `no_proxy` count and can have
    /// patterns such as `10.*`, and the default port is 80. Webhooks and sign-ins have always accepted these settings.
    Leniently,
}

/// The proxy variables. Their values may contain passwords.
pub struct Settings {
    http: Option<Variable>,
    https: Option<Variable>,
    no_proxy: String,
    is_lenient: bool,
}

impl Settings {
    /// Reads the variables with `get`. An empty variable counts as unset.
    pub fn read(proxies: Proxies, get: impl Fn(&str) -> Option<String>) -> Self {
        let first = |names: &[&'static str]| {
            let mut set = names.iter().filter_map(|name| Some((*name, get(name)?.trim().to_owned())));
            set.find(|(_, value)| !value.is_empty())
        };
        // curl ignores `HTTP_PROXY`, because a request header can set it in a CGI program.
        let http = first(&["http_proxy", "all_proxy", "ALL_PROXY"]);
        let https = first(&["https_proxy", "HTTPS_PROXY", "all_proxy", "ALL_PROXY"]);
        let any = || first(&["https_proxy", "HTTPS_PROXY", "HTTP_PROXY", "http_proxy"]);
        let (http, https) = match proxies {
            Proxies::Never => (None, None),
            Proxies::AsCurl => (http, https),
            Proxies::Leniently => (http.or_else(any), https.or_else(any)),
        };
        let lists = ["no_proxy", "NO_PROXY"].into_iter().filter_map(|name| Some(first(&[name])?.1));
        let is_lenient = proxies == Proxies::Leniently;
        let no_proxy = lists.take(if is_lenient { 2 } else { 1 }).collect::<Vec<_>>().join(",");
        Self { http, https, no_proxy, is_lenient }
    }

    /// The proxy for `target` and the variable that names it, or `None` for a direct connection.
    ///
    /// # Errors
    /// When the variable that applies is not a valid address.
    pub fn choose(&self, target: &Uri) -> io::Result<Option<(&'static str, Proxy)>> {
        let variable = if target.scheme_str() == Some("https") { &self.https } else { &self.http };
        let host = target.host().unwrap_or_default();
        let fits = |entry: &str| match entry.strip_prefix('*') {
            Some(end) => host.ends_with(end),
            None => entry.ends_with(['*', '.']) && host.starts_with(entry.trim_end_matches('*')),
        };
        let is_exempt = is_exempt(&self.no_proxy, host)
            || self.is_lenient && self.no_proxy.split(',').map(str::trim).any(fits);
        let Some((name, value)) = variable.as_ref().filter(|_| !is_exempt) else { return Ok(None) };
        let invalid = || {
            let why = format!(
                "{name} is not a valid proxy address. Use http://HOST:PORT or \
                 http://USER:PASSWORD@HOST:PORT, and percent-encode special characters in the password"
            );
            io::Error::new(io::ErrorKind::InvalidInput, why)
        };
        Ok(Some((name, parse(value, self.is_lenient).ok_or_else(invalid)?)))
    }
}

impl std::fmt::Debug for Settings {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Settings").finish_non_exhaustive()
    }
}

fn parse(value: &str, is_lenient: bool) -> Option<Proxy> {
    let (scheme, rest) = value.split_once("://").unwrap_or(("http", value));
    let (authority, path) = rest.split_once(['/', '?', '#']).unwrap_or((rest, ""));
    // A password with one of these characters would be mistaken for the host or the port, and shown in errors.
    if path.contains('@') {
        return None;
    }
    let scheme = scheme.to_ascii_lowercase();
    let host = authority.rsplit(['@', ']']).next()?;
    let default_port = match host.split_once(':') {
        Some((_, port)) => port.parse::<u16>().map(|_| "").ok()?,
        None if scheme == "https" => ":443",
        None if scheme == "http" && is_lenient => ":80",
        None => ":1080",
    };
    Proxy::new(&format!("{scheme}://{authority}{default_port}")).ok()
}

/// Whether `no_proxy` lists `host`. Names are not resolved, so a range matches only a host that is written as an address.
fn is_exempt(no_proxy: &str, host: &str) -> bool {
    let host = host.trim_matches(['[', ']']).trim_end_matches('.').to_ascii_lowercase();
    let mut entries = no_proxy.split([',', ' ', '\t']).filter(|entry| !entry.is_empty());
    let matches = |entry: &str| match host.parse::<IpAddr>() {
        Ok(address) => {
            entry.parse() == Ok(address) || entry.parse().is_ok_and(|net: IpNet| net.contains(&address))
        }
        Err(_) => {
            // curl does not know `*.example.com`, but many other programs do.
            let domain = entry.strip_prefix("*.").unwrap_or(entry).trim_matches('.').to_ascii_lowercase();
            host.strip_suffix(&domain).is_some_and(|rest| rest.is_empty() || rest.ends_with('.'))
        }
    };
    no_proxy == "*" || entries.any(matches)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn chosen(variables: &[(&str, &str)], target: &str) -> String {
        let get =
            |name: &str| variables.iter().find(|(key, _)| *key == name).map(|(_, value)| (*value).into());
        match Settings::read(Proxies::AsCurl, get).choose(&target.parse().unwrap()) {
            Ok(Some((_, proxy))) => format!("{}:{}", proxy.host(), proxy.port()),
            Ok(None) => "direct".into(),
            Err(error) => error.to_string(),
        }
    }

    #[test]
    fn each_scheme_has_its_own_proxy_variable() {
        for (variables, http, https) in [
            (&[("http_proxy", "a:1")][..], "a:1", "direct"),
            (&[("HTTP_PROXY", "a:1")], "direct", "direct"),
            (&[("HTTPS_PROXY", "http://u:p@a/")], "direct", "a:1080"),
            (&[("https_proxy", "https://[fd00::1]"), ("HTTPS_PROXY", "b:2")], "direct", "[fd00::1]:443"),
            (&[("ALL_PROXY", "socks5h://a:1"), ("http_proxy", "b:2"), ("https_proxy", "")], "b:2", "a:1"),
        ] {
            assert_eq!([chosen(variables, "http://h/"), chosen(variables, "https://h/")], [http, https]);
        }
    }

    #[test]
    fn no_proxy_takes_domains_ranges_and_spaces() {
        let list = "localhost, .Shop.example ,10.0.0.0/8 fd00::/8,192.0.2.7,*.lan";
        for host in
            ["localhost", "shop.example", "a.SHOP.example.", "10.9.8.7", "[fd00::2]", "192.0.2.7", "nas.lan"]
        {
            assert!(is_exempt(list, host), "{host}");
        }
        for host in ["workshop.example", "11.0.0.1", "[fe80::1]", "192.0.2.70", "example"] {
            assert!(!is_exempt(list, host), "{host}");
        }
        assert!(is_exempt("*", "example") && !is_exempt("a,*", "example") && !is_exempt(".", "example"));
    }

    #[test]
    fn invalid_proxy_is_refused_without_its_password() {
        for value in ["http://u:12/secret@a:1", "http://u:secret", "gopher://u:secret@a", "u:sec ret@a"] {
            let message = chosen(&[("http_proxy", value)], "http://h/");
            assert!(
                message.starts_with("http_proxy is not a valid") && !message.contains("sec"),
                "{message}"
            );
        }
    }

    #[test]
    fn lenient_reading_keeps_the_settings_of_released_webhooks() {
        let variables = [
            ("HTTP_PROXY", "http://proxy"),
            ("no_proxy", "corp.example, 10.0.0.0/8"),
            ("NO_PROXY", "192.168.*"),
        ];
        let get = |name: &str| variables.iter().find(|it| it.0 == name).map(|it| it.1.to_owned());
        let settings = Settings::read(Proxies::Leniently, get);
        let ports =
            ["https://hooks.example", "https://chat.corp.example", "http://10.1.2.3", "https://192.168.0.9"]
                .map(|target| settings.choose(&Uri::from_static(target)).unwrap().map(|it| it.1.port()));
        assert_eq!(ports, [Some(80), None, None, None]);
    }
}
