//! Every change to the log, to apply or to the calls between nodes, with the cluster version that introduced it.

macro_rules! features {
    ($($(#[$doc:meta])* $name:ident = $version:literal,)*) => {
        /// Test for a feature with `State::supports`, or with `Cx::supports` in apply. Its version never changes.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum Feature {
            $($(#[$doc])* $name,)*
        }

        impl Feature {
            /// The first cluster version that has the feature.
            pub const fn version(self) -> u32 {
                match self { $(Self::$name => $version,)* }
            }
        }
    };
}

features! {
    /// Networks, and the ports of VMs.
    Networks = 2,
    /// Key pairs.
    KeyPairs = 2,
    /// A VM has its own size, and a seed for cloud-init.
    GuestSettings = 2,
    /// The record of an image describes its disk.
    ImageDisks = 2,
    /// Setting the clock changes no times of the past, and moves a freeze along.
    FixedPastTimes = 2,
    /// Members report their load, their clock and their new address to each other.
    PeerCalls = 2,
    /// The log is stored in segments.
    LogSegments = 2,

    /// The certificate authority, node keys, join tokens and access tokens.
    AccessControl = 3,
    /// Proposals share a call. A leader that lacks this call refuses it, while the first release ends the connection.
    SharedCalls = 3,

    /// A cluster can be recovered into a new generation.
    Generations = 4,
    /// The state records which nodes vote.
    Voters = 4,
    /// A join can have options, and can replace a node.
    JoinOptions = 4,
    /// The keys and the authority can be replaced.
    KeyRotation = 4,
    /// Two tokens cannot have the same certificate.
    DistinctCertificates = 4,
    /// Events have a project, and messages hide the names of other projects.
    ProjectPrivacy = 4,
    /// A VM can be created without being started.
    CreatedOff = 4,
    /// The removal of a node ends the binding of its VMs.
    Unbinding = 4,

    /// A cluster can be a top or a cell.
    Cells = 5,

    /// Messages are stored as codes with arguments.
    CodedMessages = 6,
    /// Apply checks the table of actions, and every risk of a second run.
    ActionTable = 6,
    /// The nodes agree on the clock, and tokens keep their date when it is set.
    AgreedClock = 6,
    /// Alerts and their targets.
    Alerts = 6,
    /// Security groups.
    SecurityGroups = 6,
    /// Networks have settings and subnets, and ports have options and can change while the VM runs.
    NetworkSettings = 6,
    /// The settings, sessions and credentials of the OpenStack API.
    OpenStack = 6,
    /// Images, flavors and the names of VMs can be changed, and VMs can be paused and discarded.
    Changes = 6,
    /// VMs have metadata, and the properties of images are validated and can protect them.
    Metadata = 6,
    /// VMs migrate between nodes.
    Migrations = 6,
    /// A VM can have copies of its disks on two nodes.
    TwoCopies = 6,
    /// Local volumes, and a record of each disk.
    LocalVolumes = 6,
    /// The hardware of a VM can change.
    Resizing = 6,
    /// Snapshots and their schedules.
    Snapshots = 6,
    /// Operations on a VM, such as a clone, a rebuild or a rescue.
    Jobs = 6,
    /// The cluster tracks the restore of a VM.
    Restores = 6,
    /// The cluster reboots its hosts in turn.
    RollingReboots = 6,
    /// A top stores the details and the new name of a cell's VM, and prepares a move.
    CellVmDetails = 6,
    /// New VMs get the current devices.
    CurrentProfile = 6,
    /// A VM that boots a kernel image can have user data.
    KernelUserData = 6,
    /// A VM that is older than an aggregate does not keep its node in the default zone.
    ZonesOfOlderVms = 6,
    /// Every node reads sparse files in PAX archives.
    SparseArchives = 6,

    /// The trash, and the comparison of records with files.
    Trash = 7,
    /// Repositories and scheduled backups.
    Repositories = 7,
    /// Site files, rollouts and the eviction of images.
    SiteFiles = 7,
    /// A VM can have an ISO and a password.
    Installers = 7,
    /// The cluster shuts down when its power fails.
    Shutdowns = 7,
    /// A rule of a security group records how it was written.
    RuleSpellings = 7,
    /// A VM that is described again keeps its extra specs, although its flavor has changed.
    KeptFlavors = 7,
    /// A restore can replace volumes, and a snapshot keeps their serial numbers.
    KeptSerials = 7,
    /// The state records the address width of a migrated guest.
    KeptAddressWidth = 7,
    /// A fence keeps the time since which a node is down.
    DownSince = 7,
    /// A stop cancels the start after a drain or a migration.
    CancelledStarts = 7,
    /// Every node reads lzo files and has the boot helper.
    BootHelper = 7,
    /// A guest can have the agent's device, and Windows gets more time to stop.
    GuestAgent = 7,

    /// The grace period of backups, the series of disks, and the surveys of a store.
    BackupSeries = 8,
    /// The state records lost disks, and a VM without a node can be restored.
    LostDisks = 8,
    /// The cluster completes a restore by itself.
    RestoreCompletion = 8,
    /// An item of the trash can be gone during its restore.
    AbandonedRestores = 8,
    /// A VM can have an initramfs or no seed, and an orphan records how it boots.
    BootOptions = 8,
    /// The properties of an image can have long lists.
    LongLists = 8,
    /// `FillImage` completes a placeholder.
    Placeholders = 8,
    /// The state holds the downloads of images.
    Downloads = 8,
    /// The state records workflows, and the VMs that have left a drained node.
    Workflows = 8,
    /// Rollouts have ids and evidence, and a top records the present state of its cells.
    WantedStates = 8,
    /// A cell has the ids of its rollouts, their journals and their watched VMs.
    SiteJournals = 8,
    /// Every possible leader can read the access sections of a site file.
    SiteAccess = 8,
    /// A cell stores its link to its top, and renews its secret.
    TopLink = 8,
    /// Risks can be accepted.
    Risks = 8,
    /// Upgrades from archives, and the profiles of nodes.
    ReleaseArchives = 8,
    /// Every problem can raise an alert, and a cell reports its problems to its top.
    Problems = 8,
    /// Each host powers off by its own UPS, and a shutdown lists the VMs that it starts again.
    ShutdownPerHost = 8,

    /// The policy can forbid that a node takes a new address by itself.
    NewAddresses = 9,
    /// The adoption of a spare has a record, and a VM that was bound to a replaced node is bound to the new one.
    Adoptions = 9,
    /// The device, the subnet and the gateway of a LAN network can be changed.
    LanChanges = 9,
    /// VMs avoid and leave a node with a fault of its storage or its networks.
    FitNodes = 9,
    /// The freeze of an upgrade extends each lease by a limited time, and allows fences.
    LimitedFreeze = 9,
    /// A repository records whether it is off site.
    OffSite = 9,
    /// The alert about the backup of a scheduled VM names its schedule.
    ScheduleInAlert = 9,
    /// The state records which root disks were replaced on purpose.
    RetiredDisks = 9,
    /// A restore avoids the nodes that cannot read its repository.
    RestoreReaders = 9,
    /// An operator can restore all lost VMs.
    OperatorRestores = 9,
    /// Failed starts and crash loops are retried.
    Retries = 9,
    /// A rollout can be cancelled, waits for new problems of its cells, and succeeds only if one of them has.
    RolloutResults = 9,
    /// An open rollout holds its disks in the trash.
    TrashHolds = 9,
    /// A top can create VMs of the same name in different cells.
    NamesPerCell = 9,
    /// A VM that a top has created returns from the trash within the top's quota.
    RestoreQuota = 9,
    /// A VM has a readiness check.
    Readiness = 9,
    /// A backup that does not fit into its store releases its upload, and ends no grace period.
    FullStores = 9,
    /// A cell reports its warnings to its top.
    CellWarnings = 9,
    /// The cluster has one name and certificate for its web page.
    WebName = 9,
    /// A backup or a drill that is dated in the future does not count as recent.
    BackupDates = 9,
    /// People sign in through a provider. Tokens have a creator, and can have the role `support` and a limit to cells.
    People = 9,
    /// A VM has a screen and CD drives.
    Screen = 9,
    /// A cell can send its heartbeats less often.
    LinkInterval = 9,
    /// A node detects a failing disk, a lost watchdog and a test guest that does not boot.
    HardwareChecks = 9,
    /// The programs do not test the hypervisor that they leave behind, so a bad one cannot block their return.
    EarlierHypervisor = 9,
    /// Every node can read the token of a wait for both copies.
    ProtectedGoal = 9,

    /// A VM that replaces another with a user's approval continues its history of backups.
    Successions = 10,
    /// A cancelled rollout counts only in the cells that have carried it out.
    CancelledRollouts = 10,
    /// A user can accept the new problems for which a rollout waits.
    AcceptedProblems = 10,
    /// A node detects a worn disk and a failed device of a VM.
    DeviceChecks = 10,
    /// An alert reports a cell that ignores the tokens of people.
    IgnoredTokens = 10,
    /// A job or a cold migration includes the start of its VM, and a drain includes its last migration.
    LastSteps = 10,
}
