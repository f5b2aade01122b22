//! Links of the network that a fault cuts.

use std::collections::BTreeSet;

use rand::RngExt;
use rand::rngs::StdRng;
use rand::seq::SliceRandom;

use crate::history::FaultKind;

/// Links, each from one node to another, by number.
pub type Links = BTreeSet<(usize, usize)>;

/// Links that `kind` cuts between `nodes` nodes when `victim` is hit, and the nodes that it leaves without a quorum.
/// None if it is no fault of the network.
pub fn cut(kind: FaultKind, nodes: usize, victim: usize, rng: &mut StdRng) -> Option<(Links, Vec<usize>)> {
    match kind {
        FaultKind::PartitionHalves => {
            let minority = minority(nodes, victim, rng);
            Some((between(nodes, &minority), minority))
        }
        FaultKind::PartitionLeader | FaultKind::PartitionKill | FaultKind::PartitionPower => {
            Some((between(nodes, &[victim]), vec![victim]))
        }
        FaultKind::PartitionOneWay => {
            let deaf = rng.random_bool(0.5);
            let others = (0..nodes).filter(|node| *node != victim);
            let links = others.map(|other| if deaf { (other, victim) } else { (victim, other) });
            Some((links.collect(), vec![victim]))
        }
        FaultKind::PartitionBridge => Some((bridge(nodes, victim, rng), Vec::new())),
        FaultKind::PartitionRing => Some((ring(nodes, rng), Vec::new())),
        FaultKind::Loss | FaultKind::Slow => Some((all(nodes), Vec::new())),
        FaultKind::Kill
        | FaultKind::Restart
        | FaultKind::Pause
        | FaultKind::PowerOne
        | FaultKind::PowerMost
        | FaultKind::PowerAll
        | FaultKind::Wipe
        | FaultKind::KillHost
        | FaultKind::KillShim
        | FaultKind::KillVmm
        | FaultKind::PauseVmm
        | FaultKind::DiskFull
        | FaultKind::DiskSlow
        | FaultKind::DiskHung
        | FaultKind::Damage
        | FaultKind::Truncate
        | FaultKind::Replace
        | FaultKind::Rolling
        | FaultKind::ClockJump
        | FaultKind::PartitionClients
        | FaultKind::PauseAgain
        | FaultKind::PartitionCopies
        | FaultKind::DiskFailed
        | FaultKind::Unmount
        | FaultKind::DiskFileLost
        | FaultKind::OtherFileLost
        | FaultKind::Recover
        | FaultKind::Rewind
        | FaultKind::PauseHost => None,
    }
}

fn minority(nodes: usize, victim: usize, rng: &mut StdRng) -> Vec<usize> {
    let mut others: Vec<_> = (0..nodes).filter(|node| *node != victim).collect();
    others.shuffle(rng);
    others.truncate((nodes - 1) / 2 - 1);
    others.push(victim);
    others
}

fn all(nodes: usize) -> Links {
    (0..nodes).flat_map(|from| (0..nodes).filter(move |to| *to != from).map(move |to| (from, to))).collect()
}

fn between(nodes: usize, side: &[usize]) -> Links {
    all(nodes).into_iter().filter(|(from, to)| side.contains(from) != side.contains(to)).collect()
}

/// Separates the other nodes into two halves; `victim` reaches both.
fn bridge(nodes: usize, victim: usize, rng: &mut StdRng) -> Links {
    let mut others: Vec<_> = (0..nodes).filter(|node| *node != victim).collect();
    others.shuffle(rng);
    let (one, _) = others.split_at(others.len() / 2);
    let side = |node: &usize| one.contains(node);
    all(nodes)
        .into_iter()
        .filter(|(from, to)| *from != victim && *to != victim && side(from) != side(to))
        .collect()
}

/// Each node keeps its links to so many neighbours on a ring that they are a majority with itself.
fn ring(nodes: usize, rng: &mut StdRng) -> Links {
    let mut order: Vec<_> = (0..nodes).collect();
    order.shuffle(rng);
    let mut cut = all(nodes);
    // A ring of three nodes would cut nothing: a line is the closest to it.
    let (reach, closed) = if nodes == 3 { (1, false) } else { ((nodes / 2).div_ceil(2), true) };
    for at in 0..nodes {
        for step in 1..=reach {
            if closed || at + step < nodes {
                let (one, other) = (order[at], order[(at + step) % nodes]);
                cut.remove(&(one, other));
                cut.remove(&(other, one));
            }
        }
    }
    cut
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::seed;

    fn reached(links: &Links, nodes: usize, from: usize) -> Vec<usize> {
        (0..nodes).filter(|to| !links.contains(&(from, *to))).collect()
    }

    #[test]
    fn halves_leave_a_majority_whole_and_cut_the_victim_off() {
        for nodes in 3..=7 {
            let mut rng = seed::stream(1, "links", nodes as u64);
            let (links, cut_off) = cut(FaultKind::PartitionHalves, nodes, 1, &mut rng).unwrap();
            assert!(cut_off.contains(&1) && cut_off.len() * 2 < nodes, "{nodes}: {cut_off:?}");
            for node in (0..nodes).filter(|node| !cut_off.contains(node)) {
                assert_eq!(reached(&links, nodes, node).len(), nodes - cut_off.len());
            }
        }
    }

    #[test]
    fn on_a_ring_of_five_everyone_reaches_a_majority_and_no_two_the_same() {
        let links = ring(5, &mut seed::stream(1, "links", 0));
        let seen: BTreeSet<_> = (0..5).map(|node| reached(&links, 5, node)).collect();
        assert!(seen.iter().all(|reached| reached.len() == 3));
        assert_eq!(seen.len(), 5);
    }

    #[test]
    fn a_bridge_reaches_both_halves_and_they_not_each_other() {
        let (links, _) = cut(FaultKind::PartitionBridge, 5, 2, &mut seed::stream(1, "links", 0)).unwrap();
        assert_eq!(reached(&links, 5, 2).len(), 5);
        assert!((0..5).filter(|node| *node != 2).all(|node| reached(&links, 5, node).len() == 3));
    }

    #[test]
    fn a_one_way_partition_leaves_the_other_direction_open() {
        let (links, _) = cut(FaultKind::PartitionOneWay, 3, 0, &mut seed::stream(1, "links", 0)).unwrap();
        assert_eq!(links.len(), 2);
        assert!(links.iter().all(|(from, to)| !links.contains(&(*to, *from))));
    }
}
