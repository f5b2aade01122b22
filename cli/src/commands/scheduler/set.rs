//! `holm scheduler set`: changes the present policy by the typed options, and sends it back as a whole.

use std::cell::RefCell;
use std::time::Duration;

use holm_api::{NPlusOne, SchedulerPolicy, SetSchedulerPolicy};
use hyper::Method;

use crate::args::scheduler::{NPlusOne as Typed, Set, Switch};
use crate::args::value::once;
use crate::commands::Context;
use crate::error::Error;
use crate::output::{self, text};

pub async fn run(cx: &Context, typed: &Set) -> Result<(), Error> {
    let revision = |policy: &SchedulerPolicy| policy.revision;
    let look = "holm scheduler show";
    let replaced = RefCell::new(None);
    let change = |policy: &SchedulerPolicy| {
        replaced.replace(Some(policy.clone()));
        changed(policy, typed)
    };
    let policy: SchedulerPolicy =
        cx.client.amend(Method::PUT, "/v1/scheduler", look, revision, change).await?;
    output::warn(&policy.warnings);
    let times = [("reserve-after", typed.reserve_after_s), ("build-timeout", typed.build_timeout)];
    let times = times.into_iter().filter_map(|(name, seconds)| {
        Some(format!("{name} {}, ", text::span(Duration::from_secs(seconds?.into()))))
    });
    let times = times.collect::<String>();
    let understood = times.strip_suffix(", ").map(|times| format!(": {times}")).unwrap_or_default();
    let sentence = format!("the scheduler policy was changed{understood}. It applies to later placements");
    let losses = replaced.take().map(|before| removed(&before, &policy, typed)).unwrap_or_default();
    cx.output.done_with_losses(&policy, &sentence, &losses)
}

/// Descriptions of the entries that the options for whole lists removed.
fn removed(before: &SchedulerPolicy, after: &SchedulerPolicy, typed: &Set) -> Vec<String> {
    let lists = [
        ("filters", &typed.filters, &before.filters, &after.filters),
        ("isolated images", &typed.isolated_images, &before.isolated_images, &after.isolated_images),
        ("isolated nodes", &typed.isolated_nodes, &before.isolated_nodes, &after.isolated_nodes),
    ];
    let losses = lists.into_iter().filter_map(|(what, typed, before, after)| {
        let gone: Vec<&str> =
            before.iter().filter(|name| !after.contains(name)).map(String::as_str).collect();
        (typed.is_some() && !gone.is_empty()).then(|| format!("removed {what}: {}", gone.join(", ")))
    });
    losses.collect()
}

fn changed(policy: &SchedulerPolicy, typed: &Set) -> Result<SetSchedulerPolicy, Error> {
    once(typed.enable.iter().chain(&typed.disable).map(|name| (name.clone(), ())))?;
    let mut filters = typed.filters.clone().unwrap_or_else(|| policy.filters.clone());
    if let Some(name) = typed.enable.iter().find(|name| policy.always_filters.contains(name)) {
        let hint = "every placement must pass this filter, so you do not need to enable it";
        return Err(Error::usage(format!("the filter `{name}` is always enabled"), hint));
    }
    for name in &typed.disable {
        if policy.required_filters.contains(name) {
            let hint = format!("these filters are required: {}", policy.required_filters.join(", "));
            return Err(Error::usage(format!("the filter `{name}` cannot be disabled"), hint));
        }
        if !policy.known_filters.contains_key(name) {
            // The cluster refuses this name, as it would an unknown filter.
            filters.push(name.clone());
            continue;
        }
        if !filters.contains(name) {
            let hint = format!("the enabled filters are {}", filters.join(", "));
            return Err(Error::usage(format!("the filter `{name}` is not enabled"), hint));
        }
        filters.retain(|filter| filter != name);
    }
    filters.extend(typed.enable.iter().filter(|name| !policy.filters.contains(name)).cloned());
    let mut weighers = policy.weighers.clone();
    for (name, multiplier) in once(typed.weighers.iter().cloned())? {
        // A weigher with multiplier 0 is left out; the cluster refuses an unknown one.
        if multiplier == 0.0 && policy.known_weighers.contains_key(&name) {
            weighers.remove(&name);
        } else {
            weighers.insert(name, multiplier);
        }
    }
    let list = |typed: &Option<Vec<String>>, now: &Vec<String>| -> Result<_, Error> {
        once(typed.iter().flatten().map(|name| (name.clone(), ())))?;
        let list = typed.as_ref().unwrap_or(now);
        Ok(Some(list.iter().filter(|name| !name.is_empty()).cloned().collect()))
    };
    Ok(SetSchedulerPolicy {
        filters: Some(filters),
        weighers: Some(weighers),
        max_instances_per_host: Some(typed.max_instances_per_host.unwrap_or(policy.max_instances_per_host)),
        max_io_ops_per_host: Some(typed.max_io_ops_per_host.unwrap_or(policy.max_io_ops_per_host)),
        isolated_images: list(&typed.isolated_images, &policy.isolated_images)?,
        isolated_nodes: list(&typed.isolated_nodes, &policy.isolated_nodes)?,
        restrict_isolated_hosts_to_isolated_images: Some(
            typed
                .restrict_isolated_hosts_to_isolated_images
                .map_or(policy.restrict_isolated_hosts_to_isolated_images, |typed| typed == Switch::On),
        ),
        reserve_after_s: Some(typed.reserve_after_s.unwrap_or(policy.reserve_after_s)),
        build_timeout_s: Some(typed.build_timeout.unwrap_or(policy.build_timeout_s)),
        n_plus_one: Some(typed.n_plus_one.map_or(policy.n_plus_one, |typed| match typed {
            Typed::Off => NPlusOne::Off,
            Typed::Warn => NPlusOne::Warn,
            Typed::Refuse => NPlusOne::Refuse,
        })),
        preemption: Some(typed.preemption.map_or(policy.preemption, |typed| typed == Switch::On)),
    })
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;
    use crate::args::{Cli, Noun, scheduler};
    use crate::output::record::fixtures;

    fn set(args: &[&str]) -> Result<SetSchedulerPolicy, Error> {
        let words = ["holm", "scheduler", "set"].into_iter().chain(args.iter().copied());
        let Noun::Scheduler(scheduler::Verb::Set(typed)) = Cli::try_parse_from(words).unwrap().noun else {
            panic!("another command")
        };
        changed(&fixtures::policy(), &typed)
    }

    #[test]
    fn options_that_are_not_given_keep_the_policy() {
        let changed =
            set(&["--weigher", "Ram=-1.5", "--weigher", "Cpu=0", "--enable", "NumInstances"]).unwrap();
        assert_eq!(changed.filters.unwrap(), ["ComputeStatus", "Taints", "Capacity", "NumInstances"]);
        assert_eq!(changed.weighers.unwrap(), [("Ram".to_owned(), -1.5)].into());
        assert_eq!(changed.max_instances_per_host, Some(50));
        assert_eq!(changed.restrict_isolated_hosts_to_isolated_images, Some(true));
        let changed = set(&["--restrict-isolated-hosts-to-isolated-images", "off"]).unwrap();
        assert_eq!(changed.restrict_isolated_hosts_to_isolated_images, Some(false));
        assert_eq!(changed.build_timeout_s, Some(600));
        assert_eq!(set(&["--build-timeout", "3600"]).unwrap().build_timeout_s, Some(3600));
    }

    #[test]
    fn a_filter_that_is_not_in_use_cannot_be_disabled() {
        assert_eq!(set(&["--disable", "Taints"]).unwrap().filters.unwrap(), ["ComputeStatus", "Capacity"]);
        assert_eq!(set(&["--disable", "NumInstances"]).unwrap_err().exit_code(), 2);
        let unknown = set(&["--disable", "Horoscope"]).unwrap().filters.unwrap();
        assert_eq!(unknown.last().map(String::as_str), Some("Horoscope"), "the cluster refuses it");
    }

    #[test]
    fn duplicate_options_are_refused_by_name() {
        for (args, named) in [
            (["--weigher", "Ram=1", "--weigher", "Ram=2"], "Ram"),
            (["--enable", "Taints", "--disable", "Taints"], "Taints"),
            (["--enable", "IoOps", "--enable", "IoOps"], "IoOps"),
            (["--isolated-images", "img,img", "--reserve-after-s", "1"], "img"),
            (["--isolated-nodes", "n1,n1", "--reserve-after-s", "1"], "n1"),
        ] {
            assert_eq!(
                set(&args).unwrap_err().to_string(),
                format!("`{named}` is specified twice. Specify it only once")
            );
        }
    }

    #[test]
    fn required_filters_cannot_be_switched_on_or_off() {
        let refused = |args: &[&str]| set(args).unwrap_err().to_string();
        assert!(refused(&["--disable", "PciDevices"]).contains("`PciDevices` cannot be disabled"));
        assert!(refused(&["--disable", "Capacity"]).contains("`Capacity` cannot be disabled"));
        assert!(refused(&["--enable", "PciDevices"]).contains("`PciDevices` is always enabled"));
    }
}
