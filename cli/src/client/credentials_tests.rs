//! Encrypted connections to real servers: a node of the cluster, a node of another cluster, and impostors.

use serde_json::{Value, json};
use tokio_rustls::TlsAcceptor;

use super::*;
use crate::client::test_authority::Authority;
use crate::client::test_server::{Act, TestServer};
use crate::client::{Client, Endpoint};
use crate::error::Error;

async fn server(tls: Option<TlsAcceptor>) -> TestServer {
    TestServer::start_with(tls, |_, _| Act::json(200, &json!({"x": 1}))).await
}

/// A client that knows `authority` and has a token.
fn client(server: &TestServer, authority: &Authority) -> Client {
    client_with_token(server, authority, "holm_secret")
}

fn client_with_token(server: &TestServer, authority: &Authority, token: &str) -> Client {
    let fingerprint = Fingerprint::try_from(authority.fingerprint()).unwrap();
    let credentials = Credentials::new(fingerprint, Some(Secret::new(token.into())));
    let endpoint = Endpoint::parse_with(&format!("https://{}", server.address), Some(&credentials));
    Client::new(vec![endpoint.unwrap()])
}

async fn refusal(server: &TestServer, authority: &Authority) -> String {
    let error = client(server, authority).get::<Value>("/v1/cluster").await.unwrap_err();
    assert!(matches!(error, Error::Unreachable { .. }), "{error:?}");
    assert_eq!(server.got().len(), 0, "the token was not sent");
    error.to_string()
}

#[tokio::test]
async fn a_node_of_the_cluster_gets_the_token() {
    let authority = Authority::new();
    let server = server(Some(authority.node())).await;
    let client = client(&server, &authority);
    for _ in 0..2 {
        assert_eq!(client.get::<Value>("/v1/cluster").await.unwrap(), json!({"x": 1}));
    }
    assert_eq!(server.got()[1].header("authorization"), Some("Bearer holm_secret"));
}

#[tokio::test]
async fn mistyped_token_gets_the_refusal_of_the_node() {
    let authority = Authority::new();
    let server = TestServer::start_with(Some(authority.node()), |_, _| {
        Act::problem(401, "unauthenticated", "the token is not valid")
    });
    let server = server.await;
    for token in ["holm_secret\u{a0}", "holm_\nsecret"] {
        let client = client_with_token(&server, &authority, token);
        let error = client.get::<Value>("/v1/cluster").await.unwrap_err();
        assert!(error.to_string().contains("the token is not valid"), "{error}");
    }
}

#[tokio::test]
async fn a_node_of_another_cluster_gets_no_request() {
    let (authority, other) = (Authority::new(), Authority::new());
    let server = server(Some(other.node())).await;
    let expected = format!(
        "the server does not belong to the cluster of your login (https://{}: its certificate is signed by \
         a different certificate authority)",
        server.address
    );
    assert_eq!(refusal(&server, &authority).await, expected);
}

#[tokio::test]
async fn a_server_that_shows_the_certificate_of_an_authority_but_none_signed_by_it_is_refused() {
    let (authority, other) = (Authority::new(), Authority::new());
    let server = server(Some(other.node_that_shows(&authority))).await;
    assert!(refusal(&server, &authority).await.contains("different certificate authority"));
}

#[tokio::test]
async fn a_server_without_tls_is_reported_as_such() {
    let authority = Authority::new();
    let server = server(None).await;
    let said = refusal(&server, &authority).await;
    assert!(said.contains("the server does not use TLS"), "{said}");
}

#[tokio::test]
async fn a_login_follows_an_authority_to_the_next_one_for_which_it_vouches() {
    let former = Authority::new();
    let (next, voucher) = former.next();
    let server = server(Some(next.node_after(&former, voucher))).await;
    for (known, successor) in [(&former, Some(next.fingerprint())), (&next, None)] {
        let client = client(&server, known);
        assert_eq!(client.get::<Value>("/v1/cluster").await.unwrap(), json!({"x": 1}));
        let credentials = client.endpoints()[0].credentials().unwrap();
        assert_eq!(credentials.successor().map(ToString::to_string), successor);
    }
}

#[tokio::test]
async fn a_login_does_not_follow_an_authority_without_the_word_of_the_known_one() {
    let (former, stranger) = (Authority::new(), Authority::new());
    let (next, _) = former.next();
    // The voucher is for another authority than the one that signed the certificate of the node.
    let (_, voucher) = stranger.next();
    let server = server(Some(next.node_after(&former, voucher))).await;
    assert!(refusal(&server, &former).await.contains("different certificate authority"));
}
