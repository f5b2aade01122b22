//! Traits that the flavor or the image requires or forbids, in Placement's words: `trait:NAME=required` or
//! `=forbidden`. Any other value refuses every host, where Nova ignores it: a typing error shows.

use holm_model::codes;
use holm_model::feasible::Refusal;

use crate::rules::filter::Filter;
use crate::rules::host::Host;
use crate::rules::request::Request;

const SCOPE: &str = "trait:";

/// The host has the required traits and none of the forbidden.
#[derive(Clone, Copy, Debug)]
pub struct Traits;

/// Trait and demand of every extra spec and image property that is about one.
fn wanted<'a>(request: &Request<'a>) -> impl Iterator<Item = (&'a str, &'a str)> {
    let spec = &request.vm.spec;
    let all = spec.extra_specs.iter().chain(&spec.image_properties);
    all.filter_map(|(key, demand)| Some((key.strip_prefix(SCOPE)?, demand.as_str())))
}

fn is_met(name: &str, demand: &str, host: &Host<'_>) -> bool {
    matches!((demand, host.node.has_trait(name)), ("required", true) | ("forbidden", false))
}

impl Filter for Traits {
    fn name(&self) -> &'static str {
        "Traits"
    }

    fn applies(&self, request: &Request<'_>) -> bool {
        wanted(request).next().is_some()
    }

    fn check(&self, request: &Request<'_>, host: &Host<'_>) -> Result<(), Refusal> {
        let Some((name, demand)) = wanted(request).find(|(name, demand)| !is_met(name, demand, host)) else {
            return Ok(());
        };
        Err(match demand {
            "required" => codes::trait_missing(&name),
            "forbidden" => codes::trait_forbidden(&name),
            _ => codes::trait_demand_unknown(&name, &demand),
        })
    }

    fn fix(&self, request: &Request<'_>, host: &Host<'_>) -> String {
        let unmet = wanted(request).find(|(name, demand)| !is_met(name, demand, host));
        match unmet {
            Some((name, "required")) => {
                format!(
                    "if the node has this trait, run `holm node trait NODE {name}`. Otherwise, use a \
                     flavor or image that does not require it"
                )
            }
            Some((name, "forbidden")) if host.node.traits.contains(name) => {
                format!(
                    "if the node no longer has this trait, run `holm node trait NODE {name}-`. Otherwise, \
                     use a flavor or image that does not forbid it"
                )
            }
            Some((_, "forbidden")) => {
                "the node reports this trait itself. Use a flavor or image that does not forbid it".to_owned()
            }
            _ => "use a flavor or image that sets the trait to `required` or `forbidden` (see \
                 `holm flavor create`)"
                .to_owned(),
        }
    }

    fn passes(&self, request: &Request<'_>, host: &Host<'_>) -> bool {
        wanted(request).all(|(name, demand)| is_met(name, demand, host))
    }

    fn passes_under_any_load(&self, request: &Request<'_>, host: &Host<'_>) -> bool {
        self.passes(request, host)
    }
}
