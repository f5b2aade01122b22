//! Parses the query of a request. Every refusal names the parameter.

use axum::extract::FromRequestParts;
use axum::extract::rejection::QueryRejection;
use axum::http::Uri;
use axum::http::request::Parts;
use holm_api::Code;
use holm_node_ops::{Failure, Result};
use serde::de::DeserializeOwned;

use super::extract::quoted;

/// The query, read as `T`.
pub struct Query<T>(pub T);

impl<T: DeserializeOwned, S: Send + Sync> FromRequestParts<S> for Query<T> {
    type Rejection = Failure;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self> {
        match axum::extract::Query::<T>::try_from_uri(&parts.uri) {
            Ok(axum::extract::Query(query)) => Ok(Self(query)),
            Err(rejection) => Err(bad_query(&rejection.body_text())),
        }
    }
}

/// A query split into the parameters that may be repeated and the ones that may not.
pub struct Repeated {
    /// Name and value of each repeatable parameter, in the order they were sent.
    pub given: Vec<(String, String)>,
    /// The request's target without the repeatable parameters.
    rest: Uri,
    names: &'static [&'static str],
}

impl Repeated {
    /// Takes the parameters of these names out of the query.
    ///
    /// # Errors
    /// When the query cannot be read.
    pub fn split(uri: &Uri, names: &'static [&'static str]) -> Result<Self> {
        let pairs = axum::extract::Query::<Vec<(String, String)>>::try_from_uri(uri);
        let pairs = pairs.map_err(|rejection| bad_query(&rejection.body_text()))?.0;
        let given = pairs.into_iter().filter(|(name, _)| names.contains(&name.as_str())).collect();
        let is_rest = |pair: &&str| !names.contains(&pair.split('=').next().unwrap_or_default());
        let rest: Vec<_> = uri.query().unwrap_or_default().split('&').filter(is_rest).collect();
        let rest = format!("{}?{}", uri.path(), rest.join("&")).parse();
        let rest = rest.map_err(|_| Failure::new(Code::InvalidQuery, "the query cannot be read"))?;
        Ok(Self { given, rest, names })
    }

    /// Reads the parameters that may not be repeated.
    ///
    /// # Errors
    /// When they are not the fields of `T`; the refusal of an unknown parameter names the repeatable ones too.
    pub fn others<T: DeserializeOwned>(&self) -> Result<T> {
        let refused = |rejection: QueryRejection| {
            let mut text = rejection.body_text();
            if text.contains(": unknown field `") {
                text.extend(self.names.iter().map(|name| format!(", `{name}`")));
            }
            bad_query(&text)
        };
        Ok(axum::extract::Query::try_from_uri(&self.rest).map_err(refused)?.0)
    }
}

/// Turns axum's text into a failure: `Failed to deserialize query string: limit: invalid digit found in string`.
fn bad_query(text: &str) -> Failure {
    let message = text.split_once(": ").map_or(text, |(_, message)| message);
    let failure = Failure::new(Code::InvalidQuery, message);
    let named = ["unknown field", "missing field", "duplicate field"]
        .into_iter()
        .find_map(|what| quoted(message, what));
    match named.or_else(|| message.split_once(": ").map(|(field, _)| field)) {
        Some(field) => failure.field(field),
        None => failure,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_bad_query_is_refused_by_the_name_of_its_parameter() {
        for (query, field) in [
            ("limit=x", "limit"),
            ("limit=-1", "limit"),
            ("limit=1&limit=2", "limit"),
            ("size=3", "size"),
            ("consistency=sloppy", "consistency"),
        ] {
            let uri: axum::http::Uri = format!("/v1/flavors?{query}").parse().unwrap();
            let rejection = axum::extract::Query::<holm_api::ListQuery>::try_from_uri(&uri).unwrap_err();
            let failure = bad_query(&rejection.body_text());
            assert_eq!(
                (failure.code, failure.field.as_deref()),
                (Code::InvalidQuery, Some(field)),
                "{query}"
            );
        }
        let uri = axum::http::Uri::from_static("/v1/images?kind=kernel");
        let rejection = axum::extract::Query::<holm_api::CreateImageQuery>::try_from_uri(&uri).unwrap_err();
        assert_eq!(bad_query(&rejection.body_text()).field.as_deref(), Some("name"));
    }

    #[test]
    fn refusal_of_an_unknown_parameter_names_repeatable_parameters_too() {
        let uri = axum::http::Uri::from_static("/v1/what-if?lose=n1&foo=1");
        let repeated = Repeated::split(&uri, &["lose", "drain"]).unwrap();
        let failure = repeated.others::<holm_api::ReadQuery>().unwrap_err();
        assert_eq!(failure.detail, "foo: unknown field `foo`, expected `consistency`, `lose`, `drain`");
        assert_eq!(failure.field.as_deref(), Some("foo"));
    }
}
