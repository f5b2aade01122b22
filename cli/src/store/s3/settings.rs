//! The S3 client as the environment configures it.

use std::time::Duration;

use rusty_s3::{Credentials, UrlStyle};
use ureq::Agent;
use ureq::tls::{PemItem, RootCerts, TlsConfig, parse_pem};

use super::client::Client;
use crate::args::value::duration;
use crate::error::Error;

const CONNECT_LIMIT: Duration = Duration::from_secs(30);
/// A request fails when no byte moves for this long. There is no limit for the whole request, because links can be slow.
const STALL_LIMIT: Duration = Duration::from_secs(120);
/// The default of `HOLM_S3_RETRY_FOR`.
const RETRY_FOR: Duration = Duration::from_secs(300);

pub fn client(bucket: &str, variable: &dyn Fn(&str) -> Option<String>) -> Result<Client, Error> {
    let first = |names: &[&str]| {
        names.iter().find_map(|name| variable(name).filter(|value| !value.trim().is_empty()))
    };
    let bad = |why: String| {
        Error::usage(
            why,
            "give the location as s3://BUCKET/FOLDER, and set AWS_ENDPOINT_URL to the address of the store",
        )
    };
    if bucket.is_empty() {
        return Err(bad("the S3 location does not include a bucket".to_owned()));
    }
    let region = first(&["AWS_REGION", "AWS_DEFAULT_REGION"]).unwrap_or_else(|| "us-east-1".to_owned());
    let endpoint = first(&["AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL"]);
    let endpoint = endpoint.unwrap_or_else(|| format!("https://s3.{region}.amazonaws.com"));
    let endpoint = endpoint.parse().map_err(|error| bad(format!("AWS_ENDPOINT_URL: {error}")))?;
    let bucket = rusty_s3::Bucket::new(endpoint, UrlStyle::Path, bucket.to_owned(), region);
    let bucket = bucket.map_err(|error| bad(format!("AWS_ENDPOINT_URL: {error}")))?;
    let Some((key, secret)) = first(&["AWS_ACCESS_KEY_ID"]).zip(first(&["AWS_SECRET_ACCESS_KEY"])) else {
        let hint = "set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY. Holm does not store them";
        return Err(Error::usage("the credentials for the S3 store are missing", hint));
    };
    let credentials = match first(&["AWS_SESSION_TOKEN"]) {
        Some(token) => Credentials::new_with_token(key, secret, token),
        None => Credentials::new(key, secret),
    };
    let retry_for = first(&["HOLM_S3_RETRY_FOR"]).map_or(Ok(RETRY_FOR), |typed| duration(&typed));
    let retry_for = retry_for.map_err(|why| {
        Error::usage(format!("HOLM_S3_RETRY_FOR: {why}"), "set it to a duration such as 10m")
    })?;
    let roots =
        first(&["AWS_CA_BUNDLE"]).map_or(Ok(RootCerts::PlatformVerifier), |path| authorities(&path))?;
    let config = Agent::config_builder()
        .tls_config(TlsConfig::builder().root_certs(roots).build())
        .timeout_connect(Some(CONNECT_LIMIT))
        .timeout_per_read(Some(STALL_LIMIT))
        .timeout_per_write(Some(STALL_LIMIT))
        .http_status_as_error(false)
        // A signature is valid for one host only, and the redirect itself names the bucket's region.
        .max_redirects(0)
        .user_agent(concat!("holm/", env!("CARGO_PKG_VERSION")));
    Ok(Client::new(crate::proxy::agent(config), bucket, credentials, retry_for))
}

/// The certificates of `AWS_CA_BUNDLE`. As in the AWS CLI, they replace those of the host.
fn authorities(path: &str) -> Result<RootCerts, Error> {
    let bad = |why: String| {
        Error::usage(
            format!("AWS_CA_BUNDLE: {path}: {why}"),
            "set it to a PEM file that contains the certificate of the store's certificate authority",
        )
    };
    let pem = std::fs::read(path).map_err(|error| bad(error.to_string()))?;
    let mut certificates = Vec::new();
    for item in parse_pem(&pem) {
        if let PemItem::Certificate(certificate) = item.map_err(|error| bad(error.to_string()))? {
            certificates.push(certificate);
        }
    }
    if certificates.is_empty() {
        return Err(bad("the file contains no certificate".to_owned()));
    }
    Ok(RootCerts::new_with_certs(&certificates))
}
