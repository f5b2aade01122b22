//! Projects.

use crate::apply::context::{Cx, check_expected, first_ten, invalid, not_found};
use crate::command::{CreateProject, DeleteProject, UpdateProject};
use crate::records::project::{DEFAULT, Project};
use crate::values::codes;
use crate::values::id::ProjectId;
use crate::values::limits;
use crate::values::message::Message;
use crate::values::reply::{Kind, Outcome, Reason};

impl Cx<'_> {
    pub(super) fn create_project(&mut self, c: &CreateProject) -> Result<Outcome, Reason> {
        limits::name("name", &c.name)?;
        limits::text("description", &c.description, limits::MESSAGE_MAX)?;
        if self.state.has_project(&c.name) {
            return Err(Reason::NameTaken { kind: Kind::Project, name: c.name.clone() });
        }
        if self.state.find_project(&c.id.to_string()).is_some() {
            return Err(invalid("id", codes::id_taken()));
        }
        if self.state.projects.len() >= limits::CATALOG_MAX {
            return Err(Reason::Limit { message: codes::too_many_projects(&limits::CATALOG_MAX) });
        }
        self.put_project(
            "created",
            Project {
                id: c.id,
                name: c.name.clone(),
                description: c.description.clone(),
                created_at: self.at,
                revision: self.revision,
            },
        )
    }

    pub(super) fn update_project(&mut self, c: &UpdateProject) -> Result<Outcome, Reason> {
        let project = self.project(c.id)?;
        check_expected(c.expected, project.revision)?;
        limits::text("description", &c.description, limits::MESSAGE_MAX)?;
        self.check_own_project(&project.name)?;
        let description = c.description.clone();
        self.put_project("changed", Project { description, revision: self.revision, ..project })
    }

    pub(super) fn delete_project(&mut self, c: &DeleteProject) -> Result<Outcome, Reason> {
        let project = self.project(c.id)?;
        check_expected(c.expected, project.revision)?;
        let name = project.name;
        if name == DEFAULT {
            return Err(invalid("project", codes::default_project_stays()));
        }
        self.check_own_project(&name)?;
        let mut by = self.users_of_project(&name);
        if by.is_empty() {
            // The operators of a later project with this name could otherwise read the backups.
            let backups =
                self.state.vault.catalog.values().filter(|it| it.content.project() == Some(name.as_str()));
            by = first_ten(&mut backups.map(|backup| codes::user_backup(&backup.short_id())));
        }
        if !by.is_empty() {
            return Err(Reason::InUse { kind: Kind::Project, name, by });
        }
        self.state.projects.remove(&name);
        self.remove_operations_of(&name);
        self.disown_trash_of(&name);
        self.forget_downloads_of(&name);
        self.forget_sites_of(&name);
        self.forget_allowances_of(&name);
        self.event(Kind::Project, c.id, &name, "deleted", "");
        Ok(Outcome::Project(c.id))
    }

    /// A new record can only belong to a project that exists.
    pub(super) fn check_project(&self, name: &str) -> Result<(), Reason> {
        if self.state.has_project(name) { Ok(()) } else { Err(not_found(Kind::Project, name)) }
    }

    fn project(&self, id: ProjectId) -> Result<Project, Reason> {
        self.state.find_project(&id.to_string()).ok_or_else(|| not_found(Kind::Project, id))
    }

    fn put_project(&mut self, what: &str, project: Project) -> Result<Outcome, Reason> {
        let id = project.id;
        self.event(Kind::Project, id, &project.name, what, "");
        self.state.projects.insert(project.name.clone(), project);
        Ok(Outcome::Project(id))
    }

    fn check_own_project(&self, name: &str) -> Result<(), Reason> {
        self.check_own(&codes::project_named(&name), |common| common.projects.contains(name))
    }

    pub(super) fn users_of_project(&self, name: &str) -> Vec<Message> {
        let vms = self.state.vms_of(name).map(|vm| codes::user_vm(&vm.name));
        let vms = vms.chain(self.state.cells.vms_of(name).map(|vm| codes::user_vm(&vm.name())));
        let groups = self.state.groups_of(name).map(|group| codes::user_group(&group.name));
        let images = self.state.images_of(name).map(|image| codes::user_image(&image.name));
        let queued = self.state.queued_images.values().filter(|image| image.project == name);
        let images = images.chain(queued.map(|image| codes::user_image(&image.name)));
        let volumes = self.state.volumes_of(name).map(|volume| codes::user_volume(&volume.name));
        let networks = self.state.networks_of(name).map(|network| codes::user_network(&network.name));
        let empty = self.state.empty_networks.values().filter(|network| network.project == name);
        let networks = networks.chain(empty.map(|network| codes::user_network(&network.name)));
        let security =
            self.state.security_groups_of(name).map(|group| codes::user_security_group(&group.name));
        let keypairs = self.state.keypairs_of(name).map(|keypair| codes::user_keypair(&keypair.name));
        let usb = self.state.usb_devices.values().filter(|device| device.project == name);
        let usb = usb.map(|device| codes::user_usb_device(&device.name));
        let tokens = self.state.access.access_tokens.values();
        let tokens = tokens.filter(|token| {
            token.project.as_deref() == Some(name)
                || token.delegation.as_ref().is_some_and(|it| it.project == name)
        });
        let tokens = tokens.map(|token| codes::user_access_token(&token.name));
        let mapped = self.state.access.groups.iter().filter(|(_, it)| it.project.as_deref() == Some(name));
        let mapped = mapped.map(|(group, _)| codes::user_mapped_group(group));
        let quota = self.state.quotas.contains_key(name).then(codes::user_quota);
        let records =
            vms.chain(groups).chain(images).chain(volumes).chain(networks).chain(keypairs).chain(tokens);
        first_ten(&mut records.chain(mapped).chain(security).chain(usb).chain(quota))
    }
}
