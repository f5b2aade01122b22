//! The events of the model. Hosts are numbered from 0 and printed as A, B and C.

/// One event. An event that is impossible in a state, or that changes nothing, is skipped.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Action {
    /// The agent decides its next step. It sends a proposal at once, and performs other steps later.
    Decide(usize),
    /// The agent performs the step that it decided.
    Perform(usize),
    /// One of the host's two outstanding proposals reaches the log.
    Commit(usize, usize),
    /// The host's replica applies the log.
    Apply(usize),
    /// The host catches up and obtains a lease.
    Renew(usize),
    /// The leader fences the owner, whose lease has expired.
    Fence,
    Place(usize),
    HandOver,
    /// A controller migrates a VM whose own copy is dropped.
    MigrateToCopy,
    /// A live migration fails because its guest has stopped.
    FailMigration,
    /// The guest's write and flush are acknowledged.
    Write(usize),
    /// The host connects to the peer that waits for it.
    Handshake(usize),
    FinishResync(usize),
    Boot(usize),
    StartDaemon(usize),
    RepairDisk(usize),
    HealLink,
    EndIsolation,
    /// An operator keeps this complete copy of a disk that waits.
    Force(usize),

    PowerCut(usize),
    PowerCutEverywhere,
    RestartDaemon(usize),
    /// The daemon, the shim and the guest die. DRBD keeps its role and its connection.
    KillDaemon(usize),
    /// The host has been isolated from the leader for a whole lease.
    ExpireLease(usize),
    LoseProposals(usize),
    /// The replication network fails until it is healed.
    CutLink,
    /// The connection breaks, and can be established again at once.
    ResetLink(usize),
    /// The disk fails or is full until it is repaired.
    FailDisk(usize),
    /// The disk hangs until it is repaired.
    HangDisk(usize),
    /// A write fails on the primary's disk and succeeds on the peer. The link breaks before the peer learns of the error.
    FailDiskUnnoticed(usize),
    /// The link breaks after the target has finished its resynchronisation, but before the source learns of it.
    FinishResyncUnnoticed(usize),
    /// A secondary runs `down` or a plain `disconnect`.
    Leave(usize),
    /// The host stops waiting for its peer to connect or to step down.
    TimeOut(usize),
    SetRun(bool),
    /// A change of the disks requires that the owner gives up its peer (rule 37).
    Isolate,
    Migrate(usize),
    CancelMigration,
    /// The copy on this host is replaced with one on C.
    Replace(usize),
    /// The current record becomes the older state to which a recovery or a replica can return.
    Backup,
    Recover,
}

impl Action {
    /// The events that happen without a fault or a request, in an order that makes progress.
    pub fn ordinary() -> Vec<Self> {
        use Action::*;
        let on = |n| {
            let repairs = [Boot(n), StartDaemon(n), RepairDisk(n), Renew(n), Apply(n), Perform(n), Decide(n)];
            repairs.into_iter().chain([
                Commit(n, 0),
                Commit(n, 1),
                Handshake(n),
                FinishResync(n),
                Place(n),
                Write(n),
            ])
        };
        (0..3)
            .flat_map(on)
            .chain([HealLink, EndIsolation, Fence, HandOver, MigrateToCopy, FailMigration])
            .chain((0..3).map(Force))
            .collect()
    }

    /// The faults and requests. The exhaustive search limits their number.
    pub fn faults() -> Vec<Self> {
        use Action::*;
        let per_host: [fn(usize) -> Self; 14] = [
            PowerCut,
            RestartDaemon,
            KillDaemon,
            ExpireLease,
            LoseProposals,
            ResetLink,
            FailDisk,
            HangDisk,
            FailDiskUnnoticed,
            FinishResyncUnnoticed,
            Leave,
            TimeOut,
            Migrate,
            Replace,
        ];
        let others = [
            PowerCutEverywhere,
            CutLink,
            SetRun(false),
            SetRun(true),
            Isolate,
            CancelMigration,
            Backup,
            Recover,
        ];
        per_host.into_iter().flat_map(|action| (0..3).map(action)).chain(others).collect()
    }
}
