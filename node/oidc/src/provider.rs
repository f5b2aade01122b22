//! Discovery, the exchange of a code, and the verification of the ID token.

use std::sync::Arc;
use std::time::{Duration, Instant, UNIX_EPOCH};

use base64::Engine;
use base64::engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD};
use holm_http_client::http::HeaderValue;
use holm_http_client::http::header::AUTHORIZATION;
use openidconnect::core::{
    CoreAuthPrompt, CoreAuthenticationFlow, CoreClient, CoreClientAuthMethod, CoreErrorResponseType,
    CoreIdToken, CoreIdTokenVerifier, CoreJsonWebKeySet, CoreProviderMetadata, CoreRequestTokenError,
    CoreTokenResponse,
};
use openidconnect::{
    AuthType, AuthorizationCode, ClaimsVerificationError, ClientId, ClientSecret, CsrfToken,
    EndpointMaybeSet, EndpointNotSet, EndpointSet, HttpRequest, JwsSigningAlgorithm, OAuth2TokenResponse,
    PkceCodeChallenge, RedirectUrl, RequestTokenError, Scope, SyncHttpClient, TokenUrl, UserInfoUrl,
};
use parking_lot::Mutex;
use serde_json::Value;

use crate::account::{Account, Claims, SignedAccount};
use crate::attempt::Attempt;
use crate::error::{Error, Result, WRONG_NONCE};
use crate::transport::Transport;

const DISCOVERY_PATH: &str = "/.well-known/openid-configuration";
/// Short, so that people are not sent to a provider that has stopped.
const CACHE_TTL: Duration = Duration::from_secs(2);
const WRONG_AUDIENCE: &str = "has the wrong audience";

type Client = CoreClient<
    EndpointSet,
    EndpointNotSet,
    EndpointNotSet,
    EndpointNotSet,
    EndpointMaybeSet,
    EndpointMaybeSet,
>;

/// It has no `Debug`, because it holds a secret.
#[derive(Clone, PartialEq, Eq)]
pub struct Settings {
    pub issuer: String,
    pub client_id: String,
    pub client_secret: Option<String>,
    /// In PEM format. It replaces the authorities of the host.
    pub ca_certificate: Option<String>,
    pub groups_claim: String,
    pub groups_separator: Option<String>,
    pub redirect_uri: String,
}

/// An issuer without the endings that people add or omit when they copy it.
pub fn base_url(issuer: &str) -> &str {
    issuer.trim().trim_end_matches('/').trim_end_matches(DISCOVERY_PATH)
}

/// The latest discovery. Sign-ins can begin without a credential, and must not flood the provider.
#[derive(Default)]
pub struct Cache(Mutex<Option<(Instant, Arc<Provider>)>>);

impl Cache {
    /// # Errors
    /// As [`Provider::discover`].
    pub fn provider(&self, settings: Settings) -> Result<Arc<Provider>> {
        let latest = self.0.lock().clone();
        let latest = latest.filter(|(_, it)| it.settings == settings);
        if let Some((_, provider)) = latest.as_ref().filter(|(at, _)| at.elapsed() < CACHE_TTL) {
            return Ok(Arc::clone(provider));
        }
        let provider = Arc::new(Provider::discover(settings)?);
        *provider.refuses_pkce.lock() = latest.and_then(|(_, it)| *it.refuses_pkce.lock());
        *self.0.lock() = Some((Instant::now(), Arc::clone(&provider)));
        Ok(provider)
    }
}

/// A provider whose endpoints are known.
pub struct Provider {
    pub(crate) settings: Settings,
    pub(crate) transport: Transport,
    pub(crate) metadata: CoreProviderMetadata,
    client: Client,
    pub(crate) offers_pkce: bool,
    /// The time and the result of the latest test.
    pub(crate) refuses_pkce: Mutex<Option<(Instant, bool)>>,
}

impl Provider {
    /// # Errors
    /// When a setting is invalid, or no provider with this issuer responds.
    pub fn discover(settings: Settings) -> Result<Self> {
        let base = base_url(&settings.issuer);
        let transport = Transport::new(base, settings.ca_certificate.as_deref())?;
        let url = format!("{base}{DISCOVERY_PATH}");
        let document: Value = transport.json(&url, None)?;
        let offers_pkce =
            document["code_challenge_methods_supported"].as_array().is_some_and(|it| !it.is_empty());
        let metadata: CoreProviderMetadata = serde_json::from_value(document)
            .map_err(|error| Error::Unusable(format!("{url} did not return the expected JSON: {error}")))?;
        let issuer = metadata.issuer().as_str();
        if issuer.trim_end_matches('/') != base {
            return Err(Error::OtherIssuer(format!("its issuer is {issuer}")));
        }
        let endpoints = [
            Some(metadata.authorization_endpoint().url()),
            Some(metadata.jwks_uri().url()),
            metadata.token_endpoint().map(TokenUrl::url),
            metadata.userinfo_endpoint().map(UserInfoUrl::url),
        ];
        endpoints.into_iter().flatten().try_for_each(|url| transport.check(url))?;
        let redirect_uri = RedirectUrl::new(settings.redirect_uri.clone())
            .map_err(|_| Error::Setting { field: "redirect_uri", problem: "is not a valid URL" })?;
        let client =
            Client::from_provider_metadata(metadata.clone(), ClientId::new(settings.client_id.clone()), None)
                .set_redirect_uri(redirect_uri);
        Ok(Self { settings, transport, metadata, client, offers_pkce, refuses_pkce: Mutex::default() })
    }

    /// The issuer as the provider spells it.
    pub fn issuer(&self) -> &str {
        self.metadata.issuer().as_str()
    }

    /// The provider's page for this attempt.
    pub fn url(&self, attempt: &Attempt, scopes: &[String], reauthenticate: bool) -> String {
        let (state, nonce) = (CsrfToken::new(attempt.state()), attempt.nonce());
        let mut request = self
            .client
            .authorize_url(CoreAuthenticationFlow::AuthorizationCode, move || state, move || nonce)
            .add_scopes(scopes.iter().filter(|it| *it != "openid").cloned().map(Scope::new));
        if let Some(verifier) = attempt.verifier() {
            request = request.set_pkce_challenge(PkceCodeChallenge::from_code_verifier_sha256(&verifier));
        }
        if reauthenticate {
            // Some providers ignore `max_age=0`, and others ask again without end.
            request = request.add_prompt(CoreAuthPrompt::Login);
        }
        request.url().0.into()
    }

    /// Redeems the code of an attempt. `now` is the time since the Unix epoch.
    ///
    /// # Errors
    /// When the provider fails or refuses the code, or its token is not valid for this attempt.
    pub fn account(&self, attempt: &Attempt, code: &str, now: Duration) -> Result<SignedAccount> {
        let tokens = self.exchange(attempt, code, self.settings.client_secret.as_deref())?;
        let id_token = tokens.extra_fields().id_token();
        let id_token = id_token.ok_or_else(|| Error::Unusable("it sent no ID token".to_owned()))?;
        let id_token = self.verify(id_token, attempt, now)?;
        let (claim, separator) = (&self.settings.groups_claim, self.settings.groups_separator.as_deref());
        let mut account = Account::of(&[&id_token], claim, separator);
        let (mut user_info, mut user_info_failure) = (None, None);
        if let Some(url) = self.metadata.userinfo_endpoint().filter(|_| !account.is_complete()) {
            match self.user_info(url, tokens.access_token().secret(), &id_token) {
                Ok(info) => {
                    account = Account::of(&[&id_token, &info], claim, separator);
                    user_info = Some(info);
                }
                // AD FS refuses its own access tokens there.
                Err(error) => user_info_failure = Some(error),
            }
        }
        Ok(SignedAccount { account, id_token, user_info, user_info_failure })
    }

    fn user_info(&self, url: &UserInfoUrl, access_token: &str, id_token: &Claims) -> Result<Claims> {
        let info: Claims = self.transport.json(url.url().as_str(), Some(access_token))?;
        if info.get("sub") != id_token.get("sub") {
            let cause = "the ID token and the user info describe different people".to_owned();
            return Err(Error::Token { problem: "has the wrong subject", cause });
        }
        Ok(info)
    }

    /// Whether the provider may sign with the client's secret, and then needs no keys.
    pub(crate) fn may_sign_with_secret(&self) -> bool {
        let mut offered = self.metadata.id_token_signing_alg_values_supported().iter();
        self.settings.client_secret.is_some() && offered.any(JwsSigningAlgorithm::uses_shared_secret)
    }

    pub(crate) fn keys(&self) -> Result<CoreJsonWebKeySet> {
        let document: Value = self.transport.json(self.metadata.jwks_uri().url().as_str(), None)?;
        let keys = serde_json::from_value::<CoreJsonWebKeySet>(document).ok();
        keys.filter(|it| !it.keys().is_empty()).ok_or(Error::NoKeys)
    }

    pub(crate) fn exchange(
        &self,
        attempt: &Attempt,
        code: &str,
        secret: Option<&str>,
    ) -> Result<CoreTokenResponse> {
        let send = |method: AuthType, header: Option<HeaderValue>| -> Result<CoreTokenResponse> {
            let mut client = self.client.clone().set_auth_type(method);
            if let Some(secret) = secret {
                client = client.set_client_secret(ClientSecret::new(secret.to_owned()));
            }
            let request = client.exchange_code(AuthorizationCode::new(code.to_owned()));
            let mut request = request.map_err(|_| Error::Unusable("it has no token endpoint".to_owned()))?;
            if let Some(verifier) = attempt.verifier() {
                request = request.set_pkce_verifier(verifier);
            }
            let response = request.request(&|mut request: HttpRequest| {
                if let Some(header) = &header {
                    request.headers_mut().insert(AUTHORIZATION, header.clone());
                }
                self.transport.call(request)
            });
            response.map_err(|error| exchange_error(error, secret))
        };
        // Providers differ in how they decode a secret in the header, but some allow a client no other method.
        let methods = self.metadata.token_endpoint_auth_methods_supported();
        if secret.is_some() && methods.is_some_and(|it| it.contains(&CoreClientAuthMethod::ClientSecretPost))
        {
            let result = send(AuthType::RequestBody, None);
            if !matches!(result, Err(Error::Client(_))) {
                return result;
            }
        }
        match (send(AuthType::BasicAuth, None), secret.and_then(|it| self.unencoded_header(it))) {
            (Err(Error::Client(_)), Some(header)) => send(AuthType::BasicAuth, Some(header)),
            (result, _) => result,
        }
    }

    /// Glewlwyd does not decode the credentials in the header. None if they need no encoding.
    fn unencoded_header(&self, secret: &str) -> Option<HeaderValue> {
        let id = self.settings.client_id.as_str();
        let is_plain =
            |text: &str| url::form_urlencoded::byte_serialize(text.as_bytes()).collect::<String>() == text;
        let header = format!("Basic {}", STANDARD.encode(format!("{id}:{secret}")));
        header.parse().ok().filter(|_| !(is_plain(id) && is_plain(secret)))
    }

    /// Returns all claims of a valid token. It must come from the token endpoint, because everyone who has the client's secret
    /// can make a signature with it.
    fn verify(&self, token: &CoreIdToken, attempt: &Attempt, now: Duration) -> Result<Claims> {
        let (client_id, issuer) = (self.client.client_id(), self.metadata.issuer().clone());
        let uses_secret = token.signing_alg().is_ok_and(JwsSigningAlgorithm::uses_shared_secret);
        let verifier = match (uses_secret, self.settings.client_secret.clone()) {
            (false, _) => CoreIdTokenVerifier::new_public_client(client_id.clone(), issuer, self.keys()?),
            (true, None) => return Err(Error::NeedsSecret),
            (true, Some(secret)) => {
                let (secret, keys) = (ClientSecret::new(secret), CoreJsonWebKeySet::default());
                CoreIdTokenVerifier::new_confidential_client(client_id.clone(), secret, issuer, keys)
            }
        }
        .set_allowed_algs(self.metadata.id_token_signing_alg_values_supported().clone())
        .set_other_audience_verifier_fn(|_| true)
        .set_time_fn(move || (UNIX_EPOCH + now).into());
        let claims = token.claims(&verifier, &attempt.nonce()).map_err(token_error)?;
        let is_ours =
            claims.authorized_party().map_or(claims.audiences().len() == 1, |party| party == client_id);
        if !is_ours {
            let cause = "its claim azp does not name this client".to_owned();
            return Err(Error::Token { problem: WRONG_AUDIENCE, cause });
        }
        let text = token.to_string();
        let payload = text.split('.').nth(1).and_then(|it| URL_SAFE_NO_PAD.decode(it).ok());
        let claims = payload.and_then(|it| serde_json::from_slice(&it).ok());
        claims.ok_or_else(|| Error::Unusable("its ID token is not readable".to_owned()))
    }
}

fn exchange_error(error: CoreRequestTokenError<Error>, secret: Option<&str>) -> Error {
    // A provider may quote the request.
    let clean = |text: String| match secret {
        Some(secret) => text.replace(secret, "***"),
        None => text,
    };
    match error {
        RequestTokenError::Request(error) => error,
        RequestTokenError::ServerResponse(response) => {
            let cause = clean(format!("it reports {response}"));
            match response.error() {
                CoreErrorResponseType::InvalidClient | CoreErrorResponseType::UnauthorizedClient => {
                    Error::Client(cause)
                }
                // Older versions of Dex report an unknown code as an invalid request, and Glewlwyd has its own word.
                CoreErrorResponseType::InvalidGrant | CoreErrorResponseType::InvalidRequest => {
                    Error::Code(cause)
                }
                CoreErrorResponseType::Extension(word) if word == "invalid_code" => Error::Code(cause),
                _ => Error::Unusable(cause),
            }
        }
        RequestTokenError::Parse(error, _) => match error.to_string().split_once("payload JSON: Error(\"") {
            Some((_, claim)) => {
                Error::Claim(clean(claim.split("\", line").next().unwrap_or(claim).to_owned()))
            }
            None => Error::Unusable(clean(format!("its tokens are not readable: {error}"))),
        },
        RequestTokenError::Other(cause) => Error::Unusable(cause),
    }
}

fn token_error(error: ClaimsVerificationError) -> Error {
    let (problem, cause) = match error {
        ClaimsVerificationError::Expired(cause) => ("has expired", cause),
        ClaimsVerificationError::InvalidAudience(cause) => (WRONG_AUDIENCE, cause),
        ClaimsVerificationError::InvalidIssuer(cause) => ("has the wrong issuer", cause),
        ClaimsVerificationError::InvalidNonce(cause) => (WRONG_NONCE, cause),
        ClaimsVerificationError::SignatureVerification(cause) => {
            ("has no valid signature", cause.to_string())
        }
        other => ("is not valid", other.to_string()),
    };
    Error::Token { problem, cause }
}
