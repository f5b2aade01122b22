//! The cluster itself: its creation, its version, and its leadership, whose holder alone may decide.

use crate::apply::context::{Cx, invalid, wrong_state};
use crate::command::{BeginLeadership, InitCluster, RaiseVersion};
use crate::state::replicated::{Cluster, Leadership};
use crate::values::reply::{Kind, Outcome, Reason};
use crate::values::version::{Feature, version_of};
use crate::values::{codes, limits};

impl Cx<'_> {
    pub(super) fn init_cluster(&mut self, c: &InitCluster) -> Result<Outcome, Reason> {
        if let Some(cluster) = &self.state.cluster {
            return Err(wrong_state(codes::cluster_exists(&cluster.name)));
        }
        limits::name("cluster", &c.name)?;
        let outcome = self.add_node(&c.first_node)?;
        self.state.cluster = Some(Cluster {
            id: c.cluster,
            name: c.name.clone(),
            created_at: self.at,
            version: version_of(self.rules),
        });
        self.event(Kind::Cluster, c.cluster, &c.name, "created", "");
        if self.supports(Feature::Networks) {
            self.create_default_network();
        }
        Ok(outcome)
    }

    /// A version that the cluster already has is accepted: two requests may have asked for it.
    pub(super) fn raise_version(&mut self, c: &RaiseVersion) -> Result<Outcome, Reason> {
        // Compared with the entry's rules, not with this binary's version: every replica must give the same answer.
        let known = version_of(self.rules);
        if c.to > known {
            return Err(invalid("version", codes::unknown_version(&c.to, &known)));
        }
        let Some(cluster) = &mut self.state.cluster else {
            return Err(wrong_state(codes::no_cluster()));
        };
        let before = cluster.version;
        if c.to > before {
            cluster.version = c.to;
            let (id, name) = (cluster.id, cluster.name.clone());
            self.event(Kind::Cluster, id, &name, "upgraded", codes::cluster_upgraded(&c.to));
            if before < 2 {
                self.create_default_network();
            }
            if before < 6 && c.to >= 6 {
                self.record_existing_root_disks();
            }
            if before < 7 && c.to >= 7 {
                self.record_existing_files();
            }
            if before < 8 && c.to >= 8 {
                self.record_existing_backups();
            }
            if before < 11 && c.to >= 11 {
                self.record_existing_extents();
                self.record_existing_left_disks();
                self.secure_existing_networks();
                Vec::from_iter(self.state.volumes.keys().copied())
                    .into_iter()
                    .for_each(|id| self.separate_series(id));
            }
        }
        Ok(Outcome::Nothing)
    }

    pub(super) fn begin_leadership(&mut self, c: &BeginLeadership) -> Result<Outcome, Reason> {
        self.state.leadership = Some(Leadership {
            node: c.node,
            term: c.term,
            incarnation: c.incarnation,
            revision: self.revision,
            at: self.at,
        });
        let name = self.state.nodes.get(&c.node).map(|node| node.name.clone()).unwrap_or_default();
        self.event(Kind::Node, c.node, &name, "leading", codes::leader_term(&c.term));
        Ok(Outcome::Nothing)
    }
}
