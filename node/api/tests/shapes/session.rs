//! Sessions of the web page.

use holm_api::session::*;

#[test]
fn limit_is_not_rounded() {
    let texts = [None, Some(3600), Some(5400), Some(90)].map(limit_text);
    assert_eq!(texts, ["off", "1 hour", "90 minutes", "90 seconds"]);
}

#[test]
fn secret_is_separated_from_the_other_subprotocols() {
    let offered = "holm-console, holm-session.abc";
    assert_eq!(protocol_secret(offered), Some("abc"));
    assert_eq!(protocols_without_secret(offered), "holm-console");
    assert_eq!(protocol_secret("holm-console"), None);
}
