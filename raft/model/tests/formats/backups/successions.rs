//! The records of cluster version 10 about VMs that replace others.

use holm_model::vm::Predecessor;

use super::*;

#[test]
fn successions_are_written_unchanged() {
    let inherit = command(BackupChange::Inherit { vm: vm(), repository: REPOSITORY, backup: ID });
    let report = SiteReport::Replacing { key: "vms/db".into(), vm: vm() };
    let of_site = |change| Command::ChangeFleet(Box::new(FleetChange::Site { name: "shop".into(), change }));
    let replacing = of_site(SiteChange::Report { number: Revision(4), report });
    for (file, command) in
        [("entry-ChangeBackups-inherit.mp", inherit), ("entry-ChangeFleet-replacing.mp", replacing)]
    {
        assert_eq!(command.needs_version(), 10);
        let entry = Entry { rules: 11, ..entry(command) };
        let committed = committed(file, &entry.encode());
        assert_eq!((Entry::decode(&committed).unwrap(), entry.encode()), (entry, committed));
    }

    let request = of_site(SiteChange::Request { order: Secret::new("order".into()), ticket: None });
    let mut state = state_under(11, crate::samples().into_iter().take(1).chain([request]));
    let (key, mut site) = state.fleet.sites.iter().map(|(key, it)| (key.clone(), it.clone())).next().unwrap();
    site.replacing
        .insert("vms/db".into(), vec![Predecessor { vm: vm(), cluster: "shop".into(), taken_at: None }]);
    state.fleet.sites.insert(key, site);
    state.vault.replaced.insert(VmId(uuid(207)), vm());
    check("snapshot-backups-replaced.mp", &state);
}
