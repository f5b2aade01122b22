//! Keeps [`State::flavor_names`] equal to the flavors.

use std::sync::Arc;

use imbl::OrdSet;

use crate::records::flavor::Flavor;
use crate::state::replicated::State;
use crate::values::id::FlavorId;

impl State {
    pub(crate) fn flavor_named(&self, name: &str) -> Option<&Flavor> {
        let (found, id) = self.flavor_names.get_next(&(Arc::from(name), FlavorId::default()))?;
        (**found == *name).then(|| &self.flavors[id])
    }

    /// Inserts a flavor, or replaces the one with its id.
    pub(crate) fn put_flavor(&mut self, flavor: Flavor) {
        let named = entry(&flavor);
        if let Some(before) = self.flavors.insert(flavor.id, flavor) {
            self.flavor_names.remove(&entry(&before));
        }
        self.flavor_names.insert(named);
    }

    pub(crate) fn remove_flavor(&mut self, id: FlavorId) {
        if let Some(before) = self.flavors.remove(&id) {
            self.flavor_names.remove(&entry(&before));
        }
    }

    /// [`State::flavor_names`], made from the records.
    pub(crate) fn index_flavor_names(&self) -> OrdSet<(Arc<str>, FlavorId)> {
        self.flavors.values().map(entry).collect()
    }
}

fn entry(flavor: &Flavor) -> (Arc<str>, FlavorId) {
    (flavor.name.as_str().into(), flavor.id)
}
