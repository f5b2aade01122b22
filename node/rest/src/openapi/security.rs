//! Declares how clients authenticate. Each operation names the scheme itself, because some generators ignore a default.

use utoipa::openapi::path::Operation;
use utoipa::openapi::security::{Http, HttpAuthScheme, SecurityRequirement, SecurityScheme};
use utoipa::openapi::{Components, RefOr};

const NAME: &str = "token";
const DESCRIPTION: &str = "The secret of an access token, which begins with `holm_`. You can omit it in an open cluster, as root \
    on the local socket, and with a registered client certificate.";

pub fn declare(components: &mut Components) {
    let mut bearer = Http::new(HttpAuthScheme::Bearer);
    bearer.description = Some(DESCRIPTION.to_owned());
    components.add_security_scheme(NAME, RefOr::T(SecurityScheme::Http(bearer)));
}

pub fn require(operation: &mut Operation) {
    operation.security = Some(vec![SecurityRequirement::new(NAME, Vec::<String>::new())]);
}
