//! Scheduling requirements of a new VM, the members of server groups, and batches of new VMs.

use crate::apply::context::{Cx, invalid, not_found};
use crate::command::{CreateVm, CreateVms, NewGuest};
use crate::records::group::GroupPolicy;
use crate::records::scheduling::{Operator, Requirement, Scheduling, Toleration, parse_network};
use crate::records::vm::Vm;
use crate::values::id::VmId;
use crate::values::message::Message;
use crate::values::reply::{Kind, Outcome, Reason};
use crate::values::version::Feature;
use crate::values::{codes, limits};

impl Cx<'_> {
    pub(super) fn check_scheduling(&self, scheduling: &Scheduling) -> Result<(), Reason> {
        let Scheduling {
            availability_zone,
            node_selector,
            tolerations,
            group,
            different_host,
            same_host,
            near,
            priority,
            preemptible: _,
            network_needs: _,
        } = scheduling;
        if let Some(zone) = availability_zone {
            let known = zone == crate::records::aggregate::DEFAULT_ZONE
                || self.state.aggregates.values().any(|aggregate| aggregate.zone() == Some(zone));
            if !known {
                return Err(invalid("availability_zone", codes::unknown_zone(&zone)));
            }
        }
        limits::count("node_selector", node_selector.len())?;
        node_selector.iter().try_for_each(|it| check_requirement("node_selector", it))?;
        limits::count("tolerations", tolerations.len())?;
        tolerations.iter().try_for_each(check_toleration)?;
        if let Some(group) = group {
            self.own_group(*group)?;
        }
        for (field, vms) in [("different_host", different_host), ("same_host", same_host)] {
            limits::count(field, vms.len())?;
            for id in vms {
                let known = self.state.vms.get(id).is_some_and(|vm| vm.project == self.actor.project);
                if !known {
                    return Err(not_found(Kind::Vm, id));
                }
            }
        }
        if let Some(both) = different_host.intersection(same_host).next() {
            let name = self.state.vms.get(both).map_or("", |vm| vm.name.as_str());
            return Err(invalid("same_host", codes::same_and_different_host(&name)));
        }
        self.check_group_against(scheduling)?;
        if near.as_ref().is_some_and(|near| parse_network(near).is_none()) {
            return Err(invalid("near", codes::invalid_near()));
        }
        if priority.unsigned_abs() > limits::PRIORITY_MAX.unsigned_abs() {
            return Err(invalid("priority", codes::magnitude_too_large(&limits::PRIORITY_MAX)));
        }
        Ok(())
    }

    /// Refuses `same_host` and `different_host` that contradict the policy of the VM's group on every host.
    fn check_group_against(&self, scheduling: &Scheduling) -> Result<(), Reason> {
        let Some(group) = scheduling.group.and_then(|id| self.state.groups.get(&id)) else { return Ok(()) };
        let member =
            |id: &&VmId| self.state.vms.get(*id).is_some_and(|vm| vm.spec.scheduling.group == Some(group.id));
        let name = |id: &VmId| self.state.vms.get(id).map_or("", |vm| vm.name.as_str());
        let (apart, beside) = (&scheduling.different_host, &scheduling.same_host);
        let one_a_host = group.max_server_per_host.unwrap_or(1) == 1;
        match group.policy {
            GroupPolicy::Affinity => match apart.iter().find(member) {
                Some(vm) => Err(invalid(
                    "different_host",
                    codes::different_host_in_affinity_group(&name(vm), &group.name),
                )),
                None => Ok(()),
            },
            GroupPolicy::AntiAffinity if one_a_host => match beside.first() {
                Some(vm) if beside.iter().all(|id| member(&id)) => {
                    Err(invalid("same_host", codes::same_host_in_anti_affinity_group(&name(vm), &group.name)))
                }
                _ => Ok(()),
            },
            _ => Ok(()),
        }
    }

    pub(super) fn join_group(&mut self, vm: &Vm) {
        let Some(group) = vm.spec.scheduling.group else { return };
        let mut members = self.state.group_members.get(&group).cloned().unwrap_or_default();
        members.insert(vm.id);
        self.state.group_members.insert(group, members);
    }

    pub(super) fn leave_group(&mut self, vm: &Vm) {
        let Some(group) = vm.spec.scheduling.group else { return };
        let mut members = self.state.group_members.get(&group).cloned().unwrap_or_default();
        members.remove(&vm.id);
        if members.is_empty() {
            self.state.group_members.remove(&group);
        } else {
            self.state.group_members.insert(group, members);
        }
    }

    pub(super) fn create_vms(&mut self, c: &CreateVms) -> Result<Outcome, Reason> {
        if c.items.is_empty() || c.items.len() > limits::BATCH_MAX {
            let most = limits::BATCH_MAX;
            return Err(invalid("count", codes::out_of_range(&c.items.len(), &1, &most)));
        }
        // In a batch that is not atomic, N+1 may not hold for VMs after the first: these are refused one by one.
        let judged = if c.atomic { c.items.len() } else { 1 };
        for item in c.items.iter().take(judged) {
            self.check_admission(item.admitted)?;
        }
        let before = c.atomic.then(|| (self.state.clone(), self.events.len()));
        let (mut created, mut refused) = (Vec::new(), Vec::new());
        let seed = c
            .items
            .first()
            .and_then(|first| first.guest.seed.as_ref())
            .filter(|_| self.supports(Feature::GuestSettings));
        for item in &c.items {
            let with_seed = seed.filter(|_| item.guest.seed.is_none()).map(|seed| {
                let guest = NewGuest { seed: Some(seed.clone()), ..item.guest.clone() };
                CreateVm { guest, ..item.clone() }
            });
            match self.create_vm(with_seed.as_ref().unwrap_or(item)) {
                Ok(_) => created.push(item.id),
                // The reasons are compared below, in the form in which they are stored.
                Err(reason) => refused.push((item.id, reason.stored(self.rules))),
            }
            if c.atomic && !refused.is_empty() {
                break;
            }
        }
        if let Some((state, events)) = before
            && let Some((_, reason)) = refused.first()
        {
            *self.state = state;
            self.events.truncate(events);
            return Err(reason.clone());
        }
        let one_reason = refused.windows(2).all(|two| two[0].1 == two[1].1);
        if created.is_empty()
            && one_reason
            && let Some((_, reason)) = refused.first()
        {
            return Err(reason.clone());
        }
        if c.atomic && created.len() > 1 {
            self.bind(&created);
        }
        Ok(Outcome::Vms { created, refused })
    }

    /// Binds VMs into an atomic batch: they are placed together or not at all.
    fn bind(&mut self, created: &[VmId]) {
        for id in created {
            if let Some(vm) = self.state.vms.get_mut(id) {
                vm.batch = created.first().copied();
            }
        }
    }
}

pub(super) fn check_requirement(field: &str, requirement: &Requirement) -> Result<(), Reason> {
    let Requirement { key, operator, values } = requirement;
    limits::key(field, key)?;
    limits::count(field, values.len())?;
    values.iter().try_for_each(|value| limits::text(field, value, limits::KEY_BYTES_MAX))?;
    let wrong =
        |rule: Message| Err(invalid(field, codes::invalid_requirement(key, &format!("{operator:?}"), &rule)));
    match operator {
        Operator::In | Operator::NotIn if values.is_empty() => wrong(codes::needs_values()),
        Operator::In | Operator::NotIn => Ok(()),
        Operator::Exists | Operator::DoesNotExist if !values.is_empty() => wrong(codes::needs_no_value()),
        Operator::Exists | Operator::DoesNotExist => Ok(()),
        Operator::Gt | Operator::Lt => match values.as_slice() {
            [one] if one.parse::<i64>().is_ok() => Ok(()),
            _ => wrong(codes::needs_one_number()),
        },
    }
}

fn check_toleration(toleration: &Toleration) -> Result<(), Reason> {
    if let Some(key) = &toleration.key {
        limits::key("tolerations", key)?;
    }
    match (&toleration.key, &toleration.value) {
        (None, Some(_)) => Err(invalid("tolerations", codes::toleration_without_key())),
        (_, Some(value)) => limits::text("tolerations", value, limits::KEY_BYTES_MAX),
        _ => Ok(()),
    }
}
