//! Sessions of the web page.

use holm_api::session::*;

#[test]
fn secret_is_separated_from_the_other_subprotocols() {
    let offered = "holm-console, holm-session.abc";
    assert_eq!(protocol_secret(offered), Some("abc"));
    assert_eq!(protocols_without_secret(offered), "holm-console");
    assert_eq!(protocol_secret("holm-console"), None);
}
