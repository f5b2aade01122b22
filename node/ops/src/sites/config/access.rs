//! Only an administrator changes cluster-wide records. Others can repeat their present values, as an export does.

use std::collections::{BTreeMap, BTreeSet};

use holm_api::site::{ApplyOptions, label};
use holm_model::State;
use holm_model::access::AccessRole;
use holm_model::site::Owned;
use holm_model::version::Feature;
use holm_site_file::{Config, ConfigKind, Declared, Live, Plan, Record, Site};

use super::spelling::canonical;
use crate::{Caller, Result, require_feature};

/// Checks the role and the cluster version for the records that the file has or owns. The caller may read the `visible` ones.
pub fn check_access(
    state: &State,
    caller: &Caller,
    project: &str,
    site: &Site,
    visible: Vec<Live>,
) -> Result<()> {
    let mut visible: BTreeMap<String, Live> = visible.into_iter().map(|it| (it.record.key(), it)).collect();
    let mut keys = BTreeSet::new();
    for declared in &site.records {
        let Record::Config(config) = &declared.record else { continue };
        let subject = format!("line {}: the key `{}`", declared.line, config.kind.section());
        let key = declared.record.key();
        if config.kind.is_cluster_wide()
            && let Err(refusal) = caller.require(AccessRole::Administrator, &subject)
            && !visible.remove(&key).is_some_and(|live| only_repeats(state, project, config, live))
        {
            return Err(refusal);
        }
        require_feature(state, Feature::SiteAccess, &subject)?;
        keys.insert(key);
    }
    let names = [&site.name].into_iter().chain(&site.renamed_from);
    for owner in names.filter_map(|name| state.fleet.site(project, name)) {
        let mut owned = owner.owned.keys().filter(|key| is_cluster_wide(key));
        if let Some(key) = owned.find(|key| owner.name != site.name || !keys.contains(*key)) {
            let subject = format!("removing {} from site file `{}`", label(key), owner.name);
            caller.require(AccessRole::Administrator, &subject)?;
        }
    }
    Ok(())
}

/// Leaves the ownership of cluster-wide records as it was `before`, unless the caller is an administrator.
pub fn keep_ownership(caller: &Caller, plan: &mut Plan, before: BTreeMap<String, Owned>) {
    if caller.role < AccessRole::Administrator {
        plan.adopted.retain(|key| !is_cluster_wide(key));
        plan.owned.retain(|key, _| !is_cluster_wide(key));
        plan.owned.extend(before.into_iter().filter(|(key, _)| is_cluster_wide(key)));
    }
}

/// False for a record with a secret, because the result would reveal whether a guess is right.
fn only_repeats(state: &State, project: &str, declared: &Config, live: Live) -> bool {
    let mut config = declared.clone();
    config.take_secrets();
    if config != *declared || canonical(state, project, &mut config).is_err() {
        return false;
    }
    let alone =
        Site { records: vec![Declared { line: 0, record: Record::Config(config) }], ..Site::default() };
    let live = BTreeMap::from([(live.record.key(), live)]);
    holm_site_file::plan(&alone, &live, &BTreeMap::new(), ApplyOptions::default(), false).changes.is_empty()
}

fn is_cluster_wide(key: &str) -> bool {
    key.split('/').next().and_then(ConfigKind::of_section).is_some_and(ConfigKind::is_cluster_wide)
}
