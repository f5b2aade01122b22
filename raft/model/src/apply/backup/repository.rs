//! Creates, changes and removes repositories.

use crate::apply::context::{Cx, check_expected, invalid, some_names, wrong_state};
use crate::command::NewRepository;
use crate::records::backup::{
    AUTHORITIES_MAX, GRACE_S_MAX, Limits, Location, Protection, RATE_BYTES_PER_S_MIN, REPOSITORIES_MAX,
    Repository,
};
use crate::records::operation::OperationResult;
use crate::values::id::{RepositoryId, Revision};
use crate::values::reply::{Kind, Outcome, Reason};
use crate::values::version::Feature;
use crate::values::{codes, limits};

pub const MINUTES_OF_DAY: u16 = 24 * 60;

impl Cx<'_> {
    pub(super) fn create_repository(&mut self, new: &NewRepository) -> Result<Outcome, Reason> {
        let NewRepository { id, name, location, key, key_file, writer, limits, protection, off_site } =
            new.clone();
        limits::name("name", &name)?;
        let repositories = &self.state.vault.repositories;
        if repositories.values().any(|other| other.name == name || other.id == id) {
            return Err(Reason::NameTaken { kind: Kind::Repository, name });
        }
        if repositories.len() >= REPOSITORIES_MAX {
            return Err(Reason::Limit { message: codes::too_many_repositories(&REPOSITORIES_MAX) });
        }
        let is_same = |other: &&Repository| other.key == key && !other.location.reads_earlier_versions();
        if let Some(other) =
            repositories.values().find(is_same).filter(|_| !location.reads_earlier_versions())
        {
            return Err(wrong_state(codes::repository_known(&other.name)));
        }
        let repository = Repository {
            id,
            name,
            writer: writer.filter(|_| !location.reads_earlier_versions()),
            location,
            key,
            key_file,
            limits,
            protection,
            expects_protection: protection == Some(Protection::Protected),
            last_sequence: 0,
            indexes: Default::default(),
            forgotten: Default::default(),
            damaged_packs: Default::default(),
            check_cursor: None,
            saved_vms: Default::default(),
            stored_bytes: None,
            checked_at: None,
            pruned_at: None,
            problems: Default::default(),
            created_at: self.at,
            revision: self.revision,
            chosen_grace_s: None,
            off_site,
            // An existing repository was opened with its passphrase.
            is_sheet_confirmed: self.supports(Feature::BackupSeries) && writer.is_none(),
            open_turns: Default::default(),
            trusted_after_theft: None,
            unlisted: Default::default(),
            unchecked: Default::default(),
        };
        self.put_repository(repository, "created")
    }

    /// Checks the settings, and stores the repository.
    pub(super) fn put_repository(&mut self, repository: Repository, what: &str) -> Result<Outcome, Reason> {
        check_settings(&repository)?;
        let id = repository.id;
        self.event(Kind::Repository, id, &repository.name, what, "");
        self.state.vault.repositories.insert(id, Repository { revision: self.revision, ..repository });
        Ok(Outcome::Repository(id))
    }

    pub(super) fn delete_repository(
        &mut self,
        id: RepositoryId,
        expected: Option<Revision>,
    ) -> Result<Outcome, Reason> {
        let repository = self.repository(id)?;
        check_expected(expected, repository.revision)?;
        let name = repository.name.clone();
        let by = some_names(self.state.vault.schedules_of(id).map(|schedule| schedule.name.as_str()));
        if !by.is_empty() {
            return Err(wrong_state(codes::repository_has_schedules(&name, &by)));
        }
        self.end_runs_of(id, &OperationResult::Cancelled { by: self.actor.name.clone() });
        let vault = &self.state.vault;
        let all = vault.in_repository(id).chain(vault.removed_from(id).map(|it| &it.backup));
        self.drop_records(id, &all.map(|backup| backup.id).collect::<Vec<_>>());
        self.clear_vm_failures(id);
        self.state.vault.repositories.remove(&id);
        self.event(Kind::Repository, id, &name, "deleted", "");
        Ok(Outcome::Repository(id))
    }

    pub(super) fn check_writable(&self, id: RepositoryId) -> Result<(), Reason> {
        let Repository { name, writer, location, .. } = self.repository(id)?;
        match writer {
            Some(_) => Ok(()),
            None if location.reads_earlier_versions() => {
                Err(wrong_state(codes::repository_of_versions(name)))
            }
            None => Err(wrong_state(codes::repository_read_only(name))),
        }
    }
}

/// Checks the sizes. The node that receives the request has opened the store.
fn check_settings(repository: &Repository) -> Result<(), Reason> {
    limits::text("location", &repository.location.place(), limits::PATH_MAX)?;
    if let Location::Bucket(bucket) = &repository.location {
        limits::text("endpoint", &bucket.endpoint, limits::PATH_MAX)?;
        limits::text("region", &bucket.region, limits::NAME_MAX)?;
        let lengths = [
            ("access_key_id", bucket.access_key.reveal().len(), limits::PATH_MAX),
            ("secret_access_key", bucket.secret_key.reveal().len(), limits::PATH_MAX),
            ("ca_bundle", bucket.authorities.as_ref().map_or(0, String::len), AUTHORITIES_MAX),
        ];
        if let Some((field, _, max)) = lengths.into_iter().find(|(_, length, max)| length > max) {
            return Err(invalid(field, codes::backup_setting_too_long(&max)));
        }
    }
    if repository.grace_s() > GRACE_S_MAX {
        return Err(invalid("grace_s", codes::out_of_range(&repository.grace_s(), &0, &GRACE_S_MAX)));
    }
    check_limits(&repository.limits)
}

pub fn check_limits(link: &Limits) -> Result<(), Reason> {
    if link.bytes_per_s.is_some_and(|rate| rate < RATE_BYTES_PER_S_MIN) {
        return Err(invalid("bandwidth_bytes_per_s", codes::backup_rate_too_low()));
    }
    let Some(window) = &link.window else { return Ok(()) };
    if window.from_minute == window.to_minute || window.from_minute.max(window.to_minute) >= MINUTES_OF_DAY {
        return Err(invalid("window", codes::backup_window_empty()));
    }
    limits::text("time_zone", &window.time_zone, limits::NAME_MAX)
}
