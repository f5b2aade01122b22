//! The filters and the order of a list of servers.

use std::collections::BTreeSet;
use std::ops::Bound;

use holm_model::vm::Vm;
use holm_model::{State, VmId};
use holm_node_ops::{Failure, Result};
use regex_lite::RegexBuilder;

use super::flavors::id_of_server;
use super::server_record::{KEY_NAME, USER_ID, addresses, host, stored, zone};
use super::status::{STATUSES, Status};
use crate::call::Call;
use crate::formats::{project_id, read_time};
use crate::listing;

/// Limits of a regular expression, as text and when it is compiled, so that a search of all VMs stays quick.
const PATTERN_MAX: usize = 255;
const COMPILED_MAX: usize = 64 * 1024;

type Test<'a> = Box<dyn Fn(&Vm) -> bool + 'a>;

/// The requested page of servers, newest first, and the path of the next page.
pub fn servers<'a>(call: &'a Call, state: &'a State) -> Result<(Vec<&'a Vm>, Option<String>)> {
    let (is_listed, limit) = (call.listed_projects()?, listing::limit(call)?);
    // For other lists, a limit of 0 means none.
    if call.asked("limit") == Some("0") {
        return Ok((Vec::new(), None));
    }
    let tests = call.query.iter().filter_map(|(key, value)| test(call, state, key, value).transpose());
    let tests = tests.collect::<Result<Vec<_>>>()?;
    let marker = call.asked("marker").map(|marker| {
        call.project.find_vm(state, marker).map(|vm| vm.id).map_err(|_| listing::unknown_marker(marker))
    });
    let after: Bound<VmId> = marker.transpose()?.map_or(Bound::Unbounded, Bound::Excluded);
    // Ids are generated in the order of time.
    let ordered: Box<dyn Iterator<Item = _>> = match call.asked("sort_dir") {
        Some("asc") => Box::new(state.vms.range((after, Bound::Unbounded))),
        _ => Box::new(state.vms.range((Bound::Unbounded, after)).rev()),
    };
    let found =
        ordered.map(|(_, vm)| vm).filter(|vm| is_listed(&vm.project) && tests.iter().all(|test| test(vm)));
    let mut page: Vec<_> = found.take(limit + 1).collect();
    let next = (page.len() > limit).then(|| listing::next_path(call, &page[limit - 1].id.to_string()));
    page.truncate(limit);
    Ok((page, next))
}

/// The test for one parameter of the query. Nova ignores parameters that it does not know.
fn test<'a>(call: &'a Call, state: &'a State, key: &'a str, value: &'a str) -> Result<Option<Test<'a>>> {
    let last = value.rsplit('/').next().unwrap_or_default();
    let has = |vm: &Vm, tag: &str| vm.metadata.tags.contains(tag);
    Ok(Some(match key {
        "name" => {
            let matches = pattern(key, value)?;
            Box::new(move |vm| matches(&vm.name))
        }
        "ip" | "ip6" => {
            let matches = pattern(key, value)?;
            Box::new(move |vm| {
                addresses(state, vm).values().flatten().any(|it| matches(&it.addr.to_string()))
            })
        }
        "status" if !call.project.is_only() && !STATUSES.contains(&&*value.to_uppercase()) => {
            return Err(Failure::invalid_query(key, format!("`{value}` is not a status of a server")));
        }
        "status" => {
            let asked = call.query.iter().filter(|(key, _)| key == "status");
            let wanted: BTreeSet<_> = asked.map(|(_, status)| status.to_uppercase()).collect();
            Box::new(move |vm| wanted.contains(Status::of(state, vm).status))
        }
        "vm_state" => Box::new(move |vm| Status::of(state, vm).vm_state == value),
        "host" | "node" => {
            call.caller.require_all_projects("searching by host")?;
            Box::new(move |vm| host(state, vm) == Some(value))
        }
        "project_id" | "tenant_id" => Box::new(move |vm| value.parse() == Ok(project_id(state, &vm.project))),
        "uuid" => Box::new(move |vm| value.parse() == Ok(vm.id)),
        "image" => Box::new(move |vm| last.parse() == Ok(vm.spec.image)),
        "flavor" => Box::new(move |vm| id_of_server(state, vm) == last),
        "availability_zone" => Box::new(move |vm| zone(state, vm) == value),
        "key_name" => Box::new(move |vm| stored(vm, KEY_NAME) == Some(value)),
        "user_id" => Box::new(move |vm| stored(vm, USER_ID) == Some(value)),
        "changes-since" => {
            let since = read_time(key, value)?;
            Box::new(move |vm| vm.updated_at >= since)
        }
        "tags" | "not-tags" => {
            Box::new(move |vm| value.split(',').all(|tag| has(vm, tag)) == (key == "tags"))
        }
        "tags-any" | "not-tags-any" => {
            Box::new(move |vm| value.split(',').any(|tag| has(vm, tag)) == (key == "tags-any"))
        }
        // Holm keeps no records of deleted servers, and locks none.
        "deleted" | "locked" if call.asks_for(key) => Box::new(|_| false),
        "reservation_id" => return Err(Failure::invalid_query(key, "is not supported by Holm")),
        "sort_key" if value != "created_at" => {
            return Err(Failure::invalid_query(
                key,
                "must be created_at, because Holm sorts servers only by age",
            ));
        }
        _ => return Ok(None),
    }))
}

fn pattern(key: &str, text: &str) -> Result<impl Fn(&str) -> bool + use<>> {
    if text.len() > PATTERN_MAX {
        return Err(Failure::invalid_query(key, format!("must have at most {PATTERN_MAX} bytes")));
    }
    let regex = RegexBuilder::new(text).size_limit(COMPILED_MAX).build();
    let regex = regex.map_err(|error| {
        Failure::invalid_query(key, format!("is not a valid regular expression: {error}"))
    })?;
    Ok(move |text: &str| regex.is_match(text))
}
