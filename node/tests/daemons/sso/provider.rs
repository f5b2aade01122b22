//! A scripted provider on loopback, for the wrong tokens that a real one does not issue. It accepts a code any number of times.

use std::collections::HashMap;
use std::convert::Infallible;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::UNIX_EPOCH;

use base64::Engine;
use base64::prelude::{BASE64_STANDARD, BASE64_URL_SAFE_NO_PAD};
use bytes::Bytes;
use http_body_util::{BodyExt, Full};
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper::{Request, Response};
use hyper_util::rt::TokioIo;
use rcgen::{KeyPair, SigningKey};
use ring::hmac;
use serde_json::{Value, json};
use sha2::{Digest, Sha256};
use tokio::net::TcpListener;

pub const SECRET: &str = "secret-of-the-client";
pub const REDIRECT_URI: &str = "https://holm.example.com:18445/v1/sso/callback";

type Form = HashMap<String, String>;

pub struct Script {
    issuer: String,
    /// Claims that replace those of a correct ID token.
    pub claims: Value,
    pub user_info: Value,
    pub algorithm: &'static str,
    pub signing_key: Arc<KeyPair>,
    pub published_key: Arc<KeyPair>,
    pub redirect_uri: &'static str,
    pub secret: &'static str,
    pub hmac_key: String,
    /// The error for a code that it has not issued.
    pub unknown_code: &'static str,
    pub checks_secret: bool,
    pub checks_pkce: bool,
    /// A response to every request.
    pub fault: Option<(u16, Value)>,
    /// While it is set, requests are counted here and get no response.
    pub ignored: Option<usize>,
    /// The authorization request of each code.
    codes: HashMap<String, Form>,
}

#[derive(Clone)]
pub struct Provider {
    pub issuer: String,
    script: Arc<Mutex<Script>>,
}

pub fn new_key() -> Arc<KeyPair> {
    Arc::new(KeyPair::generate_for(&rcgen::PKCS_ED25519).unwrap())
}

pub fn now_s() -> u64 {
    UNIX_EPOCH.elapsed().unwrap().as_secs()
}

/// `base` with the fields of `changes`.
pub fn with(mut base: Value, changes: &Value) -> Value {
    base.as_object_mut().unwrap().extend(changes.as_object().unwrap().clone());
    base
}

fn form(text: &[u8]) -> Form {
    url::form_urlencoded::parse(text).into_owned().collect()
}

fn encode(bytes: impl AsRef<[u8]>) -> String {
    BASE64_URL_SAFE_NO_PAD.encode(bytes)
}

impl Provider {
    pub async fn start() -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let (issuer, key) = (format!("http://{}", listener.local_addr().unwrap()), new_key());
        let script = Script {
            issuer: issuer.clone(),
            claims: json!({}),
            user_info: json!({"sub": "1", "email": "anna@example.com", "groups": ["staff", "/help desk"]}),
            algorithm: "EdDSA",
            signing_key: key.clone(),
            published_key: key,
            redirect_uri: REDIRECT_URI,
            secret: SECRET,
            hmac_key: SECRET.to_owned(),
            unknown_code: "invalid_grant",
            checks_secret: true,
            checks_pkce: true,
            fault: None,
            ignored: None,
            codes: HashMap::new(),
        };
        let provider = Self { issuer, script: Arc::new(Mutex::new(script)) };
        let server = provider.clone();
        tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                let server = server.clone();
                let service = service_fn(move |request| server.clone().serve(request));
                tokio::spawn(http1::Builder::new().serve_connection(TokioIo::new(stream), service));
            }
        });
        provider
    }

    pub fn script(&self) -> MutexGuard<'_, Script> {
        self.script.lock().unwrap()
    }

    /// Signs a person in at `url`, and returns the code and the state.
    pub fn authorize(&self, url: &str) -> (String, String) {
        let request = form(url.strip_prefix(&format!("{}/authorize?", self.issuer)).unwrap().as_bytes());
        let fixed =
            ["response_type", "code_challenge_method", "redirect_uri"].map(|name| request[name].as_str());
        assert_eq!(fixed, ["code", "S256", REDIRECT_URI]);
        let (code, state) = (uuid::Uuid::new_v4().to_string(), request["state"].clone());
        self.script().codes.insert(code.clone(), request);
        (code, state)
    }

    async fn serve(self, request: Request<Incoming>) -> Result<Response<Full<Bytes>>, Infallible> {
        let (head, body) = request.into_parts();
        let request = Request::from_parts(head, body.collect().await.unwrap().to_bytes());
        let response = self.script().respond(&request);
        let Some((status, body)) = response else { return std::future::pending().await };
        let response = Response::builder().status(status).header("content-type", "application/json");
        Ok(response.body(Full::from(body.to_string())).unwrap())
    }
}

impl Script {
    fn respond(&mut self, request: &Request<Bytes>) -> Option<(u16, Value)> {
        if let Some(ignored) = &mut self.ignored {
            *ignored += 1;
            return None;
        }
        let authorization = request.headers().get("authorization").map_or("", |it| it.to_str().unwrap());
        let query = form(request.uri().query().unwrap_or_default().as_bytes());
        let key = encode(self.published_key.public_key_raw());
        Some(self.fault.clone().unwrap_or_else(|| match request.uri().path() {
            "/keys" => (200, json!({"keys": [{"kty": "OKP", "crv": "Ed25519", "kid": key, "x": key}]})),
            "/authorize" if query["redirect_uri"] == self.redirect_uri => (200, Value::Null),
            "/token" => self.tokens(authorization, &form(request.body())),
            "/me" if authorization == "Bearer access" => (200, self.user_info.clone()),
            path if path.ends_with("/.well-known/openid-configuration") => (200, self.description()),
            _ => (400, Value::Null),
        }))
    }

    fn description(&self) -> Value {
        let issuer = &self.issuer;
        json!({
            "issuer": issuer,
            "authorization_endpoint": format!("{issuer}/authorize"),
            "token_endpoint": format!("{issuer}/token"),
            "userinfo_endpoint": format!("{issuer}/me"),
            "jwks_uri": format!("{issuer}/keys"),
            "scopes_supported": ["openid", "email", "groups", "offline_access"],
            "response_types_supported": ["code"],
            "subject_types_supported": ["public"],
            "id_token_signing_alg_values_supported": ["EdDSA", "HS512", "none"],
            // This client is allowed only the first.
            "token_endpoint_auth_methods_supported": ["client_secret_basic", "client_secret_post"],
        })
    }

    fn tokens(&self, authorization: &str, body: &Form) -> (u16, Value) {
        let credentials = BASE64_STANDARD.encode(format!("holm:{}", self.secret));
        if self.checks_secret && authorization != format!("Basic {credentials}") {
            return (401, json!({"error": "invalid_client"}));
        }
        let challenge = encode(Sha256::digest(&body["code_verifier"]));
        let request =
            self.codes.get(&body["code"]).filter(|it| !self.checks_pkce || it["code_challenge"] == challenge);
        let Some(request) = request else { return (400, json!({"error": self.unknown_code})) };
        let claims = json!({
            "iss": self.issuer, "aud": "holm", "sub": "1", "nonce": request["nonce"], "iat": now_s(), "exp": now_s() + 300,
        });
        let header = json!({"alg": self.algorithm, "kid": encode(self.signing_key.public_key_raw())});
        let signed = [header, with(claims, &self.claims)].map(|part| encode(part.to_string())).join(".");
        let signature = match self.algorithm {
            "HS512" => encode(hmac::sign(
                &hmac::Key::new(hmac::HMAC_SHA512, self.hmac_key.as_bytes()),
                signed.as_bytes(),
            )),
            _ => encode(self.signing_key.sign(signed.as_bytes()).unwrap()),
        };
        let id_token = format!("{signed}.{signature}");
        (200, json!({"token_type": "Bearer", "access_token": "access", "id_token": id_token}))
    }
}
