//! Data for guests: key pairs, and the user data that cloud-init reads.

use crate::apply::context::{Cx, check_expected, invalid, not_found};
use crate::command::{CreateKeypair, DeleteKeypair};
use crate::records::guest::{GuestSeed, Keypair};
use crate::records::image::{Image, ImageKind};
use crate::values::reply::{Kind, Outcome, Reason};
use crate::values::version::Feature;
use crate::values::{codes, limits};

impl Cx<'_> {
    pub(super) fn create_keypair(&mut self, c: &CreateKeypair) -> Result<Outcome, Reason> {
        limits::name("name", &c.name)?;
        limits::ssh_key("public_key", &c.public_key)?;
        let project = &self.actor.project;
        self.check_project(project)?;
        let key = (project.clone(), c.name.clone());
        if self.state.keypairs.contains_key(&key) {
            return Err(Reason::NameTaken { kind: Kind::Keypair, name: c.name.clone() });
        }
        if self.state.keypairs.len() >= limits::CATALOG_MAX {
            return Err(Reason::Limit { message: codes::too_many_keypairs(&limits::CATALOG_MAX) });
        }
        let keypair = Keypair {
            project: project.clone(),
            name: c.name.clone(),
            public_key: c.public_key.clone(),
            created_at: self.at,
            revision: self.revision,
        };
        self.state.keypairs.insert(key, keypair);
        self.event(Kind::Keypair, &c.name, &c.name, "created", "");
        Ok(Outcome::Keypair(c.name.clone()))
    }

    /// Limits the seeds of all VMs together, since every node keeps all of them in memory.
    pub(super) fn check_seeds_fit(&self, seed: &GuestSeed) -> Result<(), Reason> {
        if self.state.seed_bytes + seed.bytes() <= limits::SEEDS_BYTES_MAX {
            return Ok(());
        }
        let most = limits::SEEDS_BYTES_MAX >> 20;
        let message = codes::too_much_user_data(&most);
        Err(Reason::Limit { message })
    }

    pub(super) fn delete_keypair(&mut self, c: &DeleteKeypair) -> Result<Outcome, Reason> {
        let key = (self.actor.project.clone(), c.name.clone());
        let keypair = self.state.keypairs.get(&key).ok_or_else(|| not_found(Kind::Keypair, &c.name))?;
        check_expected(c.expected, keypair.revision)?;
        self.check_own(&codes::keypair_named(&c.name), |common| common.keypairs.contains(&key))?;
        self.state.keypairs.remove(&key);
        self.event(Kind::Keypair, &c.name, &c.name, "deleted", "");
        Ok(Outcome::Keypair(c.name.clone()))
    }
}

/// Checks the cloud-init data of a new VM; `image` is the image that the VM boots from.
pub(super) fn check_seed(seed: &GuestSeed, image: &Image, rules: u32) -> Result<(), Reason> {
    limits::count("ssh_keys", seed.ssh_keys.len())?;
    seed.ssh_keys.iter().try_for_each(|key| limits::ssh_key("ssh_keys", key))?;
    limits::text("password_hash", seed.password_hash.as_deref().unwrap_or_default(), limits::PATH_MAX)?;
    let Some(user_data) = &seed.user_data else { return Ok(()) };
    if user_data.len() > limits::USER_DATA_MAX {
        let (is, most) = (user_data.len(), limits::USER_DATA_MAX);
        let message = codes::user_data_too_long(&is, &most);
        return Err(invalid("user_data", message));
    }
    // Later rules leave it to the guest, because a kernel can contain a cloud-init that reads the seed disk.
    if image.kind == ImageKind::Kernel && !Feature::KernelUserData.is_in_rules(rules) {
        let message = codes::user_data_without_disk(&image.name);
        return Err(invalid("user_data", message));
    }
    Ok(())
}
