//! Aggregates that say which images they take: a metadata key that is also a property of the image must
//! name its value; Nova's `AggregateImagePropertiesIsolation`. Properties that the aggregates do not speak
//! of, and images that do not have the property, pass.

use holm_model::codes;
use holm_model::feasible::Refusal;

use crate::rules::filter::Filter;
use crate::rules::host::Host;
use crate::rules::request::Request;

/// The host's aggregates take the image.
#[derive(Clone, Copy, Debug)]
pub struct AggregateImagePropertiesIsolation;

impl Filter for AggregateImagePropertiesIsolation {
    fn name(&self) -> &'static str {
        "AggregateImagePropertiesIsolation"
    }

    fn applies(&self, request: &Request<'_>) -> bool {
        !request.vm.spec.image_properties.is_empty()
    }

    fn check(&self, request: &Request<'_>, host: &Host<'_>) -> Result<(), Refusal> {
        // An empty property is none, as in Nova.
        for (property, value) in request.vm.spec.image_properties.iter().filter(|(_, v)| !v.is_empty()) {
            let mut options = host.metadata(property).peekable();
            if options.peek().is_some() && !options.any(|option| option == value) {
                let options: Vec<_> = host.metadata(property).collect();

                return Err(codes::aggregates_refuse_image(&property, &value, &options));
            }
        }
        Ok(())
    }

    fn fix(&self, _request: &Request<'_>, _host: &Host<'_>) -> String {
        "use another image, or allow this one with \
         `holm aggregate set AGGREGATE --property KEY=VALUE,VALUE`. To find the node's aggregates, run \
         `holm aggregate list`"
            .to_owned()
    }

    fn passes_under_any_load(&self, request: &Request<'_>, host: &Host<'_>) -> bool {
        self.passes(request, host)
    }
}
