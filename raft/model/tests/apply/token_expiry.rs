//! Tokens expire on their date when the clocks can be believed, and wrong clocks neither end nor revive them.

use holm_model::access::AccessRole;
use holm_model::command::*;
use holm_model::secret::Digest;
use holm_model::*;
use uuid::Uuid;

const HOUR: u64 = 3_600_000;
const YEAR: u64 = 365 * 24 * HOUR;
const NOON: u64 = 1_800_000_000_000;

/// A cluster with an access token and a join token that are valid for ten hours.
struct Cluster {
    state: State,
    now: u64,
    rules: u32,
}

impl Cluster {
    fn at(now: u64) -> Self {
        Self::under(7, now)
    }

    fn under(rules: u32, now: u64) -> Self {
        let mut cluster = Self { state: State::default(), now, rules };
        let first_node = AddNode { name: "n1".into(), peer_addr: "h:1".into(), api_addr: "h:2".into() };
        cluster.apply(Command::InitCluster(InitCluster {
            cluster: ClusterId::default(),
            name: "c".into(),
            first_node,
        }));
        let incarnation = Incarnation(Uuid::from_u128(9));
        cluster.apply(Command::BeginLeadership(BeginLeadership { node: NodeId(1), term: 1, incarnation }));
        cluster.apply(Command::CreateAccessToken(CreateAccessToken {
            name: "ci".into(),
            secret: Digest([1; 32]),
            role: AccessRole::Reader,
            project: None,
            ttl_ms: Some(10 * HOUR),
            cells: Vec::new(),
            person: None,
            is_service: false,
        }));
        cluster.apply(Command::CreateJoinToken(CreateJoinToken {
            id: JoinTokenId(Uuid::from_u128(7)),
            secret: Digest([2; 32]),
            ttl_ms: 10 * HOUR,
            uses: 1,
            replaces: None,
            for_cells: true,
        }));
        cluster
    }

    fn apply(&mut self, command: Command) {
        let actor = Actor { name: "admin".into(), project: "default".into() };
        let proposal = Proposal { key: None, seen: self.state.revision, actor, command };
        let entry = Entry { rules: self.rules, ..Entry::new(Timestamp(self.now), proposal) };
        let reply = apply(&mut self.state, &entry).reply;
        assert!(matches!(reply, Reply::Done(_)), "{reply:?}");
    }

    fn step(&mut self, command: fn(SetClock) -> Command, to: u64) -> &mut Self {
        self.apply(command(SetClock { leadership: Revision(2), by_ms: to as i64 - self.now as i64 }));
        self.now = to;
        self
    }

    fn agree_on(&mut self, to: u64) -> &mut Self {
        self.step(Command::SetAgreedClock, to)
    }

    fn guess(&mut self, to: u64) -> &mut Self {
        self.step(Command::SetClock, to)
    }

    /// The time at which both tokens expire.
    fn expiry(&self) -> u64 {
        let both: Vec<_> = self.state.access.expiries().map(|(_, expiry)| expiry.at.0).collect();
        assert_eq!(both, [both[0]; 2]);
        both[0]
    }

    fn restore_at(&mut self, now: u64) -> &mut Self {
        begin_generation(&mut self.state, Timestamp(now), &"a backup".into(), false, &Default::default());
        self.now = now;
        self
    }
}

#[test]
fn downtime_counts_when_the_clocks_agree() {
    for downtime in [HOUR, 11 * HOUR, YEAR] {
        assert_eq!(Cluster::at(NOON).agree_on(NOON + downtime).expiry(), NOON + 10 * HOUR);
    }
}

#[test]
fn downtime_counts_once_clocks_that_disagreed_are_corrected() {
    let mut cluster = Cluster::at(NOON);
    assert_eq!(cluster.guess(NOON + 20 * HOUR).expiry(), NOON + 30 * HOUR);
    assert!(cluster.state.has_postponed_expiry(Timestamp(cluster.now)));
    assert_eq!(cluster.agree_on(NOON + 20 * HOUR).expiry(), NOON + 10 * HOUR);
    assert!(!cluster.state.has_postponed_expiry(Timestamp(cluster.now)));
}

#[test]
fn clocks_years_ahead_end_no_token() {
    let mut cluster = Cluster::at(NOON);
    assert_eq!(cluster.agree_on(NOON + 11 * YEAR).expiry(), NOON + 11 * YEAR + 10 * HOUR);
    assert!(!cluster.state.has_postponed_expiry(Timestamp(cluster.now)));
    assert_eq!(cluster.agree_on(NOON + 3 * HOUR).expiry(), NOON + 10 * HOUR);
}

#[test]
fn clocks_that_fall_behind_and_are_corrected_keep_the_date() {
    let mut cluster = Cluster::at(NOON);
    assert_eq!(cluster.agree_on(NOON - YEAR).expiry(), NOON - YEAR + 10 * HOUR);
    assert_eq!(cluster.agree_on(NOON + HOUR).expiry(), NOON + 10 * HOUR);
}

#[test]
fn token_created_with_a_wrong_clock_gets_a_date_when_the_clock_is_corrected() {
    for wrong in [HOUR, NOON + 11 * YEAR] {
        let mut cluster = Cluster::at(wrong);
        assert_eq!(cluster.agree_on(NOON).expiry(), NOON + 10 * HOUR);
        assert_eq!(cluster.agree_on(NOON + 20 * HOUR).expiry(), NOON + 10 * HOUR);
    }
}

#[test]
fn no_step_revives_an_expired_token() {
    for to in [HOUR, NOON, NOON + 12 * HOUR, NOON + 11 * YEAR] {
        assert!(Cluster::at(NOON).agree_on(NOON + 11 * HOUR).agree_on(to).expiry() <= to);
        assert!(Cluster::at(NOON).agree_on(NOON + 11 * HOUR).guess(to).expiry() <= to);
        assert!(Cluster::at(NOON).agree_on(NOON + 11 * HOUR).restore_at(to).expiry() <= to);
    }
}

#[test]
fn restored_token_keeps_its_date_even_if_the_new_machine_starts_with_a_wrong_clock() {
    assert_eq!(Cluster::at(NOON).restore_at(NOON + 20 * HOUR).expiry(), NOON + 10 * HOUR);
    for wrong in [HOUR, NOON + 11 * YEAR] {
        let mut cluster = Cluster::at(NOON);
        assert_eq!(cluster.restore_at(wrong).expiry(), wrong + 10 * HOUR);
        assert_eq!(cluster.agree_on(NOON + 20 * HOUR).expiry(), NOON + 10 * HOUR);
    }
}

#[test]
fn expiry_is_recorded_once() {
    let mut cluster = Cluster::at(NOON);
    assert!(!cluster.state.has_unrecorded_expiry(Timestamp(NOON + HOUR)));
    cluster.now = NOON + 10 * HOUR;
    assert!(cluster.state.has_unrecorded_expiry(Timestamp(cluster.now)));
    cluster.guess(NOON + 10 * HOUR);
    assert!(!cluster.state.has_unrecorded_expiry(Timestamp(NOON + 11 * HOUR)));
}

#[test]
fn entries_of_earlier_versions_still_move_tokens() {
    let mut cluster = Cluster::under(6, NOON);
    assert_eq!(cluster.guess(NOON + HOUR).expiry(), NOON + 11 * HOUR);
    assert!(cluster.state.access.token_dates.is_empty());
}

#[test]
fn credential_created_under_a_wrong_clock_expires_with_its_owner() {
    let mut cluster = Cluster::at(NOON);
    cluster.guess(NOON + 5 * HOUR).apply(Command::CreateCredential(CreateCredential {
        name: "ci-app".into(),
        secret: Digest([3; 32]),
        role: AccessRole::Reader,
        expires_at: None,
        delegation: access::Delegation {
            id: Uuid::from_u128(8),
            owner: Digest([1; 32]),
            label: "app".into(),
            description: String::new(),
            project: "default".into(),
        },
    }));
    let tokens = &cluster.agree_on(NOON + 5 * HOUR).state.access.access_tokens;
    assert_eq!(tokens["ci-app"].expires_at, Some(Timestamp(NOON + 10 * HOUR)));
}

#[test]
fn only_a_real_step_ends_openstack_sessions() {
    let mut cluster = Cluster::at(NOON);
    cluster.apply(Command::SetOpenStack(SetOpenStack { key: Some(secret::Secret::new(vec![7; 32])) }));
    let revision = |cluster: &Cluster| cluster.state.openstack.as_ref().unwrap().revision;
    let before = revision(&cluster);
    assert_eq!(revision(cluster.agree_on(NOON)), before);
    assert!(revision(cluster.agree_on(NOON - HOUR)) > before);
}
