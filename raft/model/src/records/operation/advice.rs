//! How to continue an operation that is waiting for its client, as codes that the edge puts into words.

use super::Operation;
use crate::records::volume::choice_of;
use crate::values::codes;
use crate::values::message::Message;

impl Operation {
    /// The command that continues the operation. None if the operation does not depend on a user's command.
    pub fn continue_command(&self) -> Option<Message> {
        let restore = self.restore()?;
        let (request, is_replacement) = (&restore.request, !restore.created_vm);
        let options = [
            is_replacement.then(codes::option_replace_disk),
            (is_replacement && self.vm() != Some(request.source))
                .then(|| codes::option_from_vm(&request.source)),
            request.off.then(codes::option_off),
        ];
        let mut options: Vec<_> = options.into_iter().flatten().collect();
        if request.positions.is_some() {
            let root = request.disk_sha256.as_ref().map(|_| choice_of(None));
            let volumes = request.volumes.iter().map(|volume| choice_of(Some(&volume.name)));
            options.extend(root.into_iter().chain(volumes).map(|disk| codes::option_only_disk(&disk)));
        }
        Some(codes::restore_command(request.place.as_ref()?, &self.target.name, &options, &self.project))
    }

    /// How to continue or abandon the operation.
    pub fn advice(&self) -> Option<Message> {
        let (vm, project) = (&self.target.name, &self.project);
        self.restore().map(|restore| match self.continue_command() {
            _ if restore.request.unattended.is_some() && self.completion().is_some() => {
                codes::restore_advice_to_wait(&self.id)
            }
            Some(command) => codes::restore_advice(&command, vm, project),
            None => codes::restore_advice_for_move(vm, project),
        })
    }
}
