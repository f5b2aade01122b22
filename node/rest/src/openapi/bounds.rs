//! Adds bounds and spellings to the description of requests, from the constants that values are checked against. A
//! field means the same in every request, so its name is enough to find them.

use holm_model::{cluster_policy, limits, operation, policy, vm};
use utoipa::Number;
use utoipa::openapi::path::{Parameter, ParameterIn};
use utoipa::openapi::schema::{AdditionalProperties, Object, Schema, SchemaType, Type};
use utoipa::openapi::{OpenApi, RefOr};

/// Pattern for the names that [`limits::name`] accepts; it lets through names that look like an id, which no useful
/// pattern could exclude.
const NAME: &str = "^[A-Za-z0-9][A-Za-z0-9_.-]*$";

/// Adds bounds and spellings to the bodies and headers of requests.
pub fn describe(document: &mut OpenApi) {
    let schemas = document.components.iter_mut().flat_map(|components| &mut components.schemas);
    // The path of a readiness check is not that of a file.
    for (_, schema) in schemas.filter(|(name, _)| *name != "Readiness") {
        let RefOr::T(Schema::Object(object)) = schema else { continue };
        // Only bodies of requests refuse fields that they do not know.
        if matches!(object.additional_properties.as_deref(), Some(AdditionalProperties::FreeForm(false))) {
            for (name, property) in &mut object.properties {
                if let RefOr::T(Schema::Object(property)) = property {
                    bound(name, property);
                }
            }
        }
    }
    for item in document.paths.paths.values_mut() {
        let operations = [&mut item.get, &mut item.post, &mut item.put, &mut item.patch, &mut item.delete];
        let parameters = operations.into_iter().flatten().flat_map(|operation| &mut operation.parameters);
        for described in parameters.flatten() {
            if let RefOr::T(described) = described {
                parameter(described);
            }
        }
    }
}

fn parameter(parameter: &mut Parameter) {
    let Some(RefOr::T(Schema::Object(schema))) = &mut parameter.schema else { return };
    if parameter.parameter_in == ParameterIn::Header {
        // A header is absent or it is there; it is never null.
        if let SchemaType::Array(types) = &schema.schema_type {
            let sent = types.iter().find(|kind| **kind != Type::Null).cloned();
            schema.schema_type = sent.map_or(SchemaType::AnyValue, SchemaType::Type);
        }
    }
    match (&parameter.parameter_in, parameter.name.as_str()) {
        (ParameterIn::Header, "Holm-Project") => spelled(schema, NAME, limits::NAME_MAX),
        (ParameterIn::Header, "Idempotency-Key") => spelled(schema, "^[!-~]+$", limits::KEY_MAX),
        (ParameterIn::Header, "If-Match") => spelled(schema, "^\"[0-9]{1,19}\"$", 21),
        (ParameterIn::Query, name) => bound(name, schema),
        _ => {}
    }
}

fn bound(name: &str, schema: &mut Object) {
    let order = u64::from(limits::PRIORITY_MAX.unsigned_abs());
    match name {
        "name" => spelled(schema, NAME, limits::NAME_MAX),
        "vcpus" => within(schema, 1, limits::VCPUS_MAX.into()),
        "memory_mib" => {
            within(schema, *limits::MEMORY_MIB.start(), *limits::MEMORY_MIB.end());
            schema.multiple_of = Some(Number::UInt(2));
        }
        "disk_gib" => within(schema, 0, limits::DISK_GIB_MAX),
        "timeout_s" => within(schema, 1, limits::STOP_TIMEOUT_S_MAX.into()),
        "start_delay_s" => within(schema, 0, vm::START_DELAY_S_MAX.into()),
        "start_order" | "priority" => {
            within(schema, 0, order);
            schema.minimum = Some(Number::Int(-(order as isize)));
        }
        "build_timeout_s" => within(schema, 1, policy::BUILD_TIMEOUT_S_MAX.into()),
        "reserve_after_s" => within(schema, 0, policy::BUILD_TIMEOUT_S_MAX.into()),
        "max_moves" => within(schema, 1, 100),
        "max_server_per_host" => schema.minimum = Some(Number::UInt(1)),
        "ttl_s" | "idle_s" | "total_s" => within(schema, 1, limits::ACCESS_TOKEN_TTL_MS_MAX / 1_000),
        "uses" => within(schema, 1, limits::NODES_MAX as u64),
        "for_ms" => within(schema, 1, cluster_policy::FREEZE_MS_MAX),
        "lease_ttl_ms" => within(schema, cluster_policy::LEASE_TTL_MS_MIN, cluster_policy::LEASE_TTL_MS_MAX),
        "margin_ms" => within(schema, cluster_policy::MARGIN_MS_MIN, cluster_policy::MARGIN_MS_MAX),
        "autostart_wait_ms" => within(schema, 0, cluster_policy::AUTOSTART_WAIT_MS_MAX),
        "trash_ms" => within(schema, 0, holm_model::trash::TRASH_MS_MAX),
        "migrations_per_node" => within(schema, 1, cluster_policy::MIGRATIONS_PER_NODE_MAX.into()),
        "max_pause_ms" => within(schema, 1, operation::MAX_PAUSE_MS_MAX),
        "bandwidth_bytes_per_s" => {
            schema.minimum = Some(Number::UInt(operation::RATE_BYTES_PER_S_MIN as usize))
        }
        "cmdline" => spelled(schema, "^[^\\x00-\\x1f\\x7f]*$", limits::CMDLINE_MAX),
        "reason" | "description" => spelled(schema, "^[^\\x00-\\x1f\\x7f]*$", limits::MESSAGE_MAX),
        "path" => spelled(schema, "^/[^/]", limits::PATH_MAX),
        _ => {}
    }
}

fn spelled(schema: &mut Object, pattern: &str, longest: usize) {
    schema.pattern = Some(pattern.to_owned());
    schema.max_length = Some(longest);
}

fn within(schema: &mut Object, least: u64, most: u64) {
    let number = |number: u64| Number::UInt(usize::try_from(number).unwrap_or(usize::MAX));
    (schema.minimum, schema.maximum) = (Some(number(least)), Some(number(most)));
}
