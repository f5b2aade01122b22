//! Single sign-on with OpenID Connect: its settings, the rights of groups, and the steps of a sign-in. The types that hold
//! secrets do not implement `Debug`.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::scheduling::{Requirement, Term};
use crate::{AccessRole, Grant, Timestamp};

/// The path of the only redirect URI, below the cluster's web name.
pub const CALLBACK_PATH: &str = "/v1/sso/callback";

/// The state of single sign-on.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct SsoStatus {
    /// Null if single sign-on is off.
    pub sso: Option<SsoSettings>,
    /// Register this address with the provider. Null until the cluster has a web name.
    pub redirect_uri: Option<String>,
    pub warnings: Vec<String>,
    pub revision: u64,
}

/// The settings of the provider. The client's secret is never returned.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct SsoSettings {
    pub issuer: String,
    pub client_id: String,
    pub has_client_secret: bool,
    /// Null if the authorities of each host are used.
    pub ca_certificate: Option<String>,
    pub scopes: Vec<String>,
    pub groups_claim: String,
    /// Omitted if a claim that is a text is one group.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub groups_separator: Option<String>,
}

/// Body of `PUT /v1/sso`. If the issuer and the client id stay the same, an omitted field keeps its value.
#[derive(Clone, Default, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct SetSso {
    /// The provider's URL, such as `https://id.example.com/realms/shops`. `http` is accepted only on loopback.
    pub issuer: String,
    pub client_id: String,
    /// Empty for a public client.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub client_secret: Option<String>,
    /// The authorities of the provider's certificate in PEM format. Empty to use the authorities of each host.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ca_certificate: Option<String>,
    /// `openid` is always requested. The default, also for an empty list, is `profile`, `email` and `groups`, as far as the
    /// provider offers them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub scopes: Option<Vec<String>>,
    /// The claim that lists a person's groups, or a path such as `realm_access.roles`. The default is `groups`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub groups_claim: Option<String>,
    /// The text between the groups of a claim that is not a list, such as `,`. If it is empty, which is the default, such a
    /// claim is one group.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub groups_separator: Option<String>,
    /// Tests the settings without saving them.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub dry_run: bool,
}

/// The rights of the members of one of the provider's groups.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct SsoGroup {
    /// The name or id, exactly as the provider sends it.
    pub name: String,
    pub role: AccessRole,
    /// Null for all projects.
    pub project: Option<String>,
    /// The requirements for the labels of the cells that the members are limited to. Empty for no limit.
    pub cells: Vec<Requirement>,
    /// For example, that the limit matches no cell.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
}

/// Body of `PUT /v1/sso/groups/{group}`. It replaces all rights of the group.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct SetSsoGroup {
    pub role: AccessRole,
    /// Limits the members to one project.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub project: Option<String>,
    /// Limits the members to the cells whose labels meet all these requirements.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schema(value_type = Vec<Term>)]
    pub cells: Vec<Requirement>,
}

/// The ways to sign in, apart from access tokens.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct SignInOptions {
    /// The origin to which the provider returns browsers, such as `https://holm.example.com`. Null if single sign-on is off.
    pub sso_origin: Option<String>,
}

/// Body of `POST /v1/sso/begin`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct BeginSso {
    /// The port of 127.0.0.1 on which a program waits for the browser. Omit it to return to the web page.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub loopback_port: Option<u16>,
    /// Asks the provider to authenticate the person even if the browser still has a session there.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub reauthenticate: bool,
}

/// A sign-in that has begun.
#[derive(Clone, Serialize, Deserialize, ToSchema)]
pub struct SsoAttempt {
    /// The provider's page, for the browser.
    pub url: String,
    /// Keep this value secret, and send it to `POST /v1/sso/finish` on any node.
    pub attempt: String,
    /// The time within which the sign-in must be finished.
    pub ttl_s: u64,
}

/// Body of `POST /v1/sso/finish`.
#[derive(Clone, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct FinishSso {
    pub attempt: String,
    /// The query with which the browser has returned, without `?` and without decoding it.
    pub response: String,
}

/// The login of a program that has signed a person in.
#[derive(Clone, Serialize, Deserialize, ToSchema)]
pub struct SsoLogin {
    /// Send it in the header `Authorization: Bearer`.
    pub token: String,
    /// The person's name.
    pub name: String,
    /// The only project that the person has access to. Null for all projects.
    pub project: Option<String>,
    pub expires_at: Timestamp,
    /// The name of the cluster.
    pub cluster: String,
    /// The APIs of some nodes, as `https://host:port`.
    pub endpoints: Vec<String>,
    /// The SHA-256 of the cluster's certificate authority, which the endpoints use.
    pub fingerprint: String,
}

/// Body of `POST /v1/sso/trial`.
#[derive(Clone, Default, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct BeginSsoTrial {
    /// The settings to try, as for `PUT /v1/sso`. The default is the saved ones.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub settings: Option<SetSso>,
    /// The port of 127.0.0.1 on which a program waits for the browser. Without it, the browser returns to
    /// `/ui/#sso-trial=QUERY`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub loopback_port: Option<u16>,
}

/// Body of `POST /v1/sso/trial/result`.
#[derive(Clone, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct FinishSsoTrial {
    /// The same settings as at the beginning.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub settings: Option<SetSso>,
    pub attempt: String,
    /// The query with which the browser has returned, without `?` and without decoding it.
    pub response: String,
}

/// The result that a real sign-in would have. All texts from the provider are untrusted.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct SsoTrial {
    /// The name that the person has, or would get.
    pub name: String,
    pub display_name: Option<String>,
    pub subject: String,
    pub email: Option<String>,
    /// All groups that Holm has found in the claim.
    pub groups: Vec<String>,
    pub groups_with_rights: Vec<String>,
    /// Empty if the sign-in would be refused.
    pub grants: Vec<Grant>,
    /// Why the sign-in would be refused. Null if it would succeed.
    pub refusal: Option<String>,
    pub warnings: Vec<String>,
    /// The claims in the ID token.
    pub id_token: BTreeMap<String, serde_json::Value>,
    /// The claims in the user info. Null if they were not needed or not available.
    pub user_info: Option<BTreeMap<String, serde_json::Value>>,
}
