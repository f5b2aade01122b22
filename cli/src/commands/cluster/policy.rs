//! `holm cluster policy show|set`

use std::time::Duration;

use holm_api::{ClusterPolicy, PatchClusterPolicy};
use hyper::Method;

use crate::args::policy::{Set, Verb};
use crate::commands::Context;
use crate::error::Error;
use crate::output::record::policy::{in_words, migration_limits, replication_settings};
use crate::output::record::replication::transport_in_words;

const TARGET: &str = "/v1/policy";

pub async fn run(cx: &Context, verb: &Verb) -> Result<(), Error> {
    match verb {
        Verb::Show => cx.output.one(&cx.client.get::<ClusterPolicy>(TARGET).await?),
        Verb::Set(typed) => set(cx, typed).await,
    }
}

async fn set(cx: &Context, typed: &Set) -> Result<(), Error> {
    let body = PatchClusterPolicy {
        lease_ttl_ms: typed.lease_ttl.map(|time| ms("--lease-ttl", time)).transpose()?,
        margin_ms: typed.margin.map(|time| ms("--margin", time)).transpose()?,
        autostart_wait_ms: typed.autostart_wait.map(|time| ms("--autostart-wait", time)).transpose()?,
        migrations_per_node: typed.migrations_per_node,
        trash_ms: typed.trash,
        fixed_addresses: typed.fixed_addresses,
        migration_bandwidth_bytes_per_s: typed.migration_bandwidth,
        replace_copy_after_ms: typed.replace_copy_after,
        verify_copies_every_ms: typed.verify_copies_every,
        resync_bandwidth_bytes_per_s: typed.resync_bandwidth,
        trusted_link: typed.trusted_link.clone(),
    };
    let policy: ClusterPolicy =
        cx.client.write(Method::PATCH, TARGET, &body, "holm cluster policy show").await?;
    let mut sentences = Vec::new();
    if typed.lease_ttl.or(typed.margin).or(typed.autostart_wait).is_some() {
        sentences.push(format!(
            "the policy was changed to {}. It applies to each node from its next lease",
            in_words(&policy)
        ));
    }
    if typed.migrations_per_node.is_some() || typed.migration_bandwidth.is_some() {
        sentences.push(format!(
            "the policy was changed to {}. It does not affect migrations that are already copying",
            migration_limits(&policy)
        ));
    }
    sentences.extend(typed.trash.map(|ms| match ms {
        0 => "the trash is off. Its present items keep their time".to_owned(),
        ms => format!(
            "the trash keeps disks for {}",
            holm_api::text::span(std::time::Duration::from_millis(ms))
        ),
    }));
    sentences.extend(typed.fixed_addresses.map(|is_fixed| match is_fixed {
        true => "a node starts only with its configured address".to_owned(),
        false => "a node can start without its address, and take a new one".to_owned(),
    }));
    let has_number =
        typed.replace_copy_after.or(typed.verify_copies_every).or(typed.resync_bandwidth).is_some();
    if let Some(replication) = &policy.replication {
        if has_number || typed.trusted_link.is_some() {
            sentences.push(format!("the policy was changed to {}", replication_settings(replication)));
        }
        if typed.trusted_link.is_some() {
            sentences.push(format!("replication now uses {}", transport_in_words(&replication.transport)));
        }
    }
    cx.output.done(&policy, &sentences.join("\n"))
}

fn ms(option: &str, duration: Duration) -> Result<u64, Error> {
    u64::try_from(duration.as_millis()).map_err(|_| {
        Error::usage(
            format!("{option} is too long"),
            "run `holm cluster policy show` to see the allowed ranges",
        )
    })
}
