//! The address and the credentials of a store, and the client that they configure.

use std::sync::Arc;
use std::time::Duration;

use holm_http_client::{Proxies, Trust, certificates};
use rusty_s3::{Credentials, UrlStyle};

use super::client::Client;
use crate::error::Error;
use crate::link::Link;

const CONNECT_LIMIT: Duration = Duration::from_secs(30);
/// A request fails when no byte moves for this long. There is no limit for the whole request, because links can be slow.
const STALL_LIMIT: Duration = Duration::from_secs(120);

/// It has no `Debug`, because it holds secrets.
#[derive(Clone)]
pub struct BucketSettings {
    pub endpoint: String,
    pub region: String,
    pub key: String,
    pub secret: String,
    pub session_token: Option<String>,
    /// Certificates in PEM. As in the AWS CLI, they replace those of the host.
    pub authorities: Option<String>,
}

impl BucketSettings {
    /// Reads the variables that other S3 clients read too.
    pub fn from_variables(variable: &dyn Fn(&str) -> Option<String>) -> Result<Self, Error> {
        let first = |names: &[&str]| {
            names.iter().find_map(|name| variable(name).filter(|value| !value.trim().is_empty()))
        };
        let region = first(&["AWS_REGION", "AWS_DEFAULT_REGION"]).unwrap_or_else(|| "us-east-1".to_owned());
        let endpoint = first(&["AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL"]);
        let endpoint = endpoint.unwrap_or_else(|| format!("https://s3.{region}.amazonaws.com"));
        let Some((key, secret)) = first(&["AWS_ACCESS_KEY_ID"]).zip(first(&["AWS_SECRET_ACCESS_KEY"])) else {
            let detail = "the credentials for the S3 store are missing".to_owned();
            return Err(Error::Settings { detail, hint: "set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY" });
        };
        let read = |path: String| {
            let pem = std::fs::read(&path).map_err(|error| bad_bundle(&format!("{path}: {error}")))?;
            let pem = String::from_utf8_lossy(&pem).into_owned();
            certificates(&pem).map(|_| pem).map_err(|why| bad_bundle(&format!("{path}: {why}")))
        };
        let authorities = first(&["AWS_CA_BUNDLE"]).map(read).transpose()?;
        Ok(Self { endpoint, region, key, secret, session_token: first(&["AWS_SESSION_TOKEN"]), authorities })
    }

    pub(super) fn client(&self, bucket: &str, link: Arc<Link>) -> Result<Client, Error> {
        let bad = |detail: String| Error::Settings {
            detail,
            hint: "give the location as s3://BUCKET/FOLDER, and set AWS_ENDPOINT_URL to the address of the store",
        };
        if bucket.is_empty() {
            return Err(bad("the S3 location does not include a bucket".to_owned()));
        }
        let endpoint = self.endpoint.parse().map_err(|error| bad(format!("AWS_ENDPOINT_URL: {error}")))?;
        let bucket = rusty_s3::Bucket::new(endpoint, UrlStyle::Path, bucket.to_owned(), self.region.clone());
        let bucket = bucket.map_err(|error| bad(format!("AWS_ENDPOINT_URL: {error}")))?;
        let credentials = match &self.session_token {
            Some(token) => Credentials::new_with_token(&self.key, &self.secret, token),
            None => Credentials::new(&self.key, &self.secret),
        };
        let given =
            self.authorities.as_deref().map(certificates).transpose().map_err(|why| bad_bundle(&why))?;
        let config = holm_http_client::config()
            .timeout_connect(Some(CONNECT_LIMIT))
            .timeout_per_read(Some(STALL_LIMIT))
            .timeout_per_write(Some(STALL_LIMIT))
            .http_status_as_error(false);
        let agent =
            holm_http_client::agent(config, Proxies::AsCurl, given.map(Trust::only).unwrap_or_default());
        Ok(Client::new(agent, bucket, credentials, link))
    }
}

fn bad_bundle(why: &str) -> Error {
    Error::Settings {
        detail: format!("AWS_CA_BUNDLE: {why}"),
        hint: "set it to a PEM file that contains the certificate of the store's certificate authority",
    }
}
