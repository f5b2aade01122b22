//! Downloads use the proxy variables as curl does.

use holm_testing::skips_without;
use tokio::process::Command;

use crate::program::test_server::nobody;
use crate::program::{holm, stderr};
use crate::web_server::{WebServer, response};

/// The requests that `proxy` got, each with its login.
fn seen(proxy: &WebServer) -> Vec<String> {
    let heads = proxy.take().into_iter();
    heads
        .map(|head| format!("{} {}", head.request(), head.header("proxy-authorization").unwrap_or("-")))
        .collect()
}

#[tokio::test]
async fn proxy_gets_the_same_requests_from_holm_as_from_curl() {
    let has_curl = !skips_without("the comparison of proxy requests with curl", &["curl"]);
    let proxy = WebServer::start(|_, _| response(403, "", b"")).await;
    let mirror = WebServer::start(|_, head| match head.request().strip_prefix("GET /to/") {
        Some(host) => response(302, &format!("location: http://{host}/a\r\n"), b""),
        None => response(404, "", b""),
    })
    .await;
    let (port, node) = (mirror.address.port().to_string(), nobody().to_string());
    let fill = |text: &str| text.replace("PROXY_ADDRESS", &proxy.address.to_string()).replace("PORT", &port);
    let (http, https, plain) =
        ("http://127.0.0.1:PORT/a", "https://127.0.0.1:PORT/a", "GET http://127.0.0.1:PORT/a -");
    for (variable, value, no_proxy, address, expected) in [
        ("http_proxy", "http://PROXY_ADDRESS", "", http, Some(plain)),
        ("ALL_PROXY", "PROXY_ADDRESS", "10.0.0.0/8, other", http, Some(plain)),
        (
            "http_proxy",
            "http://u:p%40@PROXY_ADDRESS/",
            "",
            http,
            Some("GET http://127.0.0.1:PORT/a Basic dTpwQA=="),
        ),
        (
            "HTTPS_PROXY",
            "http://u:p%40@PROXY_ADDRESS",
            "",
            https,
            Some("CONNECT 127.0.0.1:PORT Basic dTpwQA=="),
        ),
        ("HTTP_PROXY", "PROXY_ADDRESS", "", http, None),
        ("https_proxy", "PROXY_ADDRESS", "", http, None),
        ("http_proxy", "PROXY_ADDRESS", "", https, None),
        ("http_proxy", "PROXY_ADDRESS", "*", http, None),
        ("http_proxy", "PROXY_ADDRESS", "other , 127.0.0.0/8", http, None),
        ("http_proxy", "PROXY_ADDRESS", "other, .LOCALHOST", "http://localhost:PORT/a", None),
        ("http_proxy", "PROXY_ADDRESS", "localhost", "http://localhost:PORT/to/127.0.0.1:PORT", Some(plain)),
    ] {
        let (address, expected) = (fill(address), Vec::from_iter(expected.map(fill)));
        let variables = [(variable, fill(value)), ("no_proxy", no_proxy.to_owned())];
        let mut import = holm(&["image", "import", &address, "--endpoint", &node]);
        let message = stderr(&import.envs(variables.clone()).output().await.unwrap());
        assert_eq!(seen(&proxy), expected, "{address} with {variables:?}: {message}");
        assert!(message.contains("cannot download") && !message.contains("p%40"), "{message}");
        if has_curl {
            let mut curl = Command::new("curl");
            curl.args(["-q", "-sL", &address]).env_clear().envs(variables.clone()).output().await.unwrap();
            assert_eq!(seen(&proxy), expected, "curl {address} with {variables:?}");
        }
    }
}
