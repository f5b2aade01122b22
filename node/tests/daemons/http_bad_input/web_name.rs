//! Bad input about the web name. The cluster has none.

use std::time::SystemTime;

use holm_api::web_name::PEM_BYTES_MAX;
use holm_model::web_name::CHAIN_MAX;
use hyper::Method;
use serde_json::{Value, json};

use super::Case;
use super::placement::put;
use crate::web_certificates::NAME;
use crate::web_name::{DAY, issue};

const PATH: &str = "/v1/web";

pub fn cases() -> Vec<Case> {
    let pem = || issue(SystemTime::now() + DAY).1;
    let good = json!({"name": NAME, "certificate": pem()});
    let with = |field: &str, value: Value| {
        let mut body = good.clone();
        body[field] = value;
        body
    };
    let invalid =
        |field: &'static str, value: Value| put(PATH, with(field, value), 422, "invalid_field", Some(field));
    let long_chain: String = (0..=CHAIN_MAX).map(|_| pem()).collect();
    vec![
        put(PATH, json!({"name": NAME}), 422, "missing_field", Some("certificate")),
        put(PATH, json!({"certificate": ""}), 422, "missing_field", Some("name")),
        put(PATH, with("chain", json!("")), 422, "unknown_field", Some("chain")),
        put(PATH, with("name", json!("example.org")), 422, "invalid_field", Some("certificate")),
        invalid("name", json!("")),
        invalid("name", json!("*.example.com")),
        invalid("name", json!("holm.example.com/ui")),
        invalid("name", json!("büro.example.com")),
        invalid("name", json!("2001:db8::1")),
        invalid("port", json!(0)),
        invalid("port", json!(65_536)),
        invalid("port", json!("https")),
        invalid("certificate", json!("fullchain.pem")),
        invalid("certificate", json!(&pem()[..100])),
        invalid("certificate", json!(issue(SystemTime::now() - DAY).1)),
        invalid("certificate", json!(long_chain)),
        invalid("certificate", json!(pem() + &" ".repeat(PEM_BYTES_MAX))),
        invalid("key", json!("privkey.pem")),
        invalid("key", json!(pem())),
        put(PATH, good.clone(), 400, "invalid_header", Some("If-Match")).header("if-match", "\"1\""),
        Case::new(Method::DELETE, PATH, 404, "not_found", None),
    ]
}
