//! Every change to the log, to apply or to the calls between nodes, with the cluster version that introduced it.

macro_rules! features {
    ($($name:ident = $version:literal,)*) => {
        /// Test for a feature with `State::supports`, or with `Cx::supports` in apply. Its version never changes.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum Feature {
            $($name,)*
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
    Networks = 2, // Networks, and the ports of VMs.
    KeyPairs = 2, // Key pairs.
    GuestSettings = 2, // A VM has its own size, and a seed for cloud-init.
    ImageDisks = 2, // The record of an image describes its disk.
    FixedPastTimes = 2, // Setting the clock changes no times of the past, and moves a freeze along.
    PeerCalls = 2, // Members report their load, their clock and their new address to each other.
    LogSegments = 2, // The log is stored in segments.

    AccessControl = 3, // The certificate authority, node keys, join tokens and access tokens.
    SharedCalls = 3, // Proposals share a call. A leader that lacks this call refuses it, while the first release ends the connection.

    Generations = 4, // A cluster can be recovered into a new generation.
    Voters = 4, // The state records which nodes vote.
    JoinOptions = 4, // A join can have options, and can replace a node.
    KeyRotation = 4, // The keys and the authority can be replaced.
    DistinctCertificates = 4, // Two tokens cannot have the same certificate.
    ProjectPrivacy = 4, // Events have a project, and messages hide the names of other projects.
    CreatedOff = 4, // A VM can be created without being started.
    Unbinding = 4, // The removal of a node ends the binding of its VMs.

    Cells = 5, // A cluster can be a top or a cell.

    CodedMessages = 6, // Messages are stored as codes with arguments.
    ActionTable = 6, // Apply checks the table of actions, and every risk of a second run.
    AgreedClock = 6, // The nodes agree on the clock, and tokens keep their date when it is set.
    Alerts = 6, // Alerts and their targets.
    SecurityGroups = 6, // Security groups.
    NetworkSettings = 6, // Networks have settings and subnets, and ports have options and can change while the VM runs.
    OpenStack = 6, // The settings, sessions and credentials of the OpenStack API.
    Changes = 6, // Images, flavors and the names of VMs can be changed, and VMs can be paused and discarded.
    Metadata = 6, // VMs have metadata, and the properties of images are validated and can protect them.
    Migrations = 6, // VMs migrate between nodes.
    TwoCopies = 6, // A VM can have copies of its disks on two nodes.
    LocalVolumes = 6, // Local volumes, and a record of each disk.
    Resizing = 6, // The hardware of a VM can change.
    Snapshots = 6, // Snapshots and their schedules.
    Jobs = 6, // Operations on a VM, such as a clone, a rebuild or a rescue.
    Restores = 6, // The cluster tracks the restore of a VM.
    RollingReboots = 6, // The cluster reboots its hosts in turn.
    CellVmDetails = 6, // A top stores the details and the new name of a cell's VM, and prepares a move.
    CurrentProfile = 6, // New VMs get the current devices.
    KernelUserData = 6, // A VM that boots a kernel image can have user data.
    ZonesOfOlderVms = 6, // A VM that is older than an aggregate does not keep its node in the default zone.
    SparseArchives = 6, // Every node reads sparse files in PAX archives.

    Trash = 7, // The trash, and the comparison of records with files.
    Repositories = 7, // Repositories and scheduled backups.
    SiteFiles = 7, // Site files, rollouts and the eviction of images.
    Installers = 7, // A VM can have an ISO and a password.
    Shutdowns = 7, // The cluster shuts down when its power fails.
    RuleSpellings = 7, // A rule of a security group records how it was written.
    KeptFlavors = 7, // A VM that is described again keeps its extra specs, although its flavor has changed.
    KeptSerials = 7, // A restore can replace volumes, and a snapshot keeps their serial numbers.
    KeptAddressWidth = 7, // The state records the address width of a migrated guest.
    DownSince = 7, // A fence keeps the time since which a node is down.
    CancelledStarts = 7, // A stop cancels the start after a drain or a migration.
    BootHelper = 7, // Every node reads lzo files and has the boot helper.
    GuestAgent = 7, // A guest can have the agent's device, and Windows gets more time to stop.

    BackupSeries = 8, // The grace period of backups, the series of disks, and the surveys of a store.
    LostDisks = 8, // The state records lost disks, and a VM without a node can be restored.
    RestoreCompletion = 8, // The cluster completes a restore by itself.
    AbandonedRestores = 8, // An item of the trash can be gone during its restore.
    BootOptions = 8, // A VM can have an initramfs or no seed, and an orphan records how it boots.
    LongLists = 8, // The properties of an image can have long lists.
    Placeholders = 8, // `FillImage` completes a placeholder.
    Downloads = 8, // The state holds the downloads of images.
    Workflows = 8, // The state records workflows, and the VMs that have left a drained node.
    WantedStates = 8, // Rollouts have ids and evidence, and a top records the present state of its cells.
    SiteJournals = 8, // A cell has the ids of its rollouts, their journals and their watched VMs.
    SiteAccess = 8, // Every possible leader can read the access sections of a site file.
    TopLink = 8, // A cell stores its link to its top, and renews its secret.
    Risks = 8, // Risks can be accepted.
    ReleaseArchives = 8, // Upgrades from archives, and the profiles of nodes.
    Problems = 8, // Every problem can raise an alert, and a cell reports its problems to its top.
    ShutdownPerHost = 8, // Each host powers off by its own UPS, and a shutdown lists the VMs that it starts again.

    NewAddresses = 9, // The policy can forbid that a node takes a new address by itself.
    Adoptions = 9, // The adoption of a spare has a record, and a VM that was bound to a replaced node is bound to the new one.
    LanChanges = 9, // The device, the subnet and the gateway of a LAN network can be changed.
    FitNodes = 9, // VMs avoid and leave a node with a fault of its storage or its networks.
    LimitedFreeze = 9, // The freeze of an upgrade extends each lease by a limited time, and allows fences.
    OffSite = 9, // A repository records whether it is off site.
    ScheduleInAlert = 9, // The alert about the backup of a scheduled VM names its schedule.
    RetiredDisks = 9, // The state records which root disks were replaced on purpose.
    RestoreReaders = 9, // A restore avoids the nodes that cannot read its repository.
    OperatorRestores = 9, // An operator can restore all lost VMs.
    Retries = 9, // Failed starts and crash loops are retried.
    RolloutResults = 9, // A rollout can be cancelled, waits for new problems of its cells, and succeeds only if one of them has.
    TrashHolds = 9, // An open rollout holds its disks in the trash.
    NamesPerCell = 9, // A top can create VMs of the same name in different cells.
    RestoreQuota = 9, // A VM that a top has created returns from the trash within the top's quota.
    Readiness = 9, // A VM has a readiness check.
    FullStores = 9, // A backup that does not fit into its store releases its upload, and ends no grace period.
    CellWarnings = 9, // A cell reports its warnings to its top.
    WebName = 9, // The cluster has one name and certificate for its web page.
    BackupDates = 9, // A backup or a drill that is dated in the future does not count as recent.
    People = 9, // People sign in through a provider. Tokens have a creator, and can have the role `support` and a limit to cells.
    Screen = 9, // A VM has a screen and CD drives.
    LinkInterval = 9, // A cell can send its heartbeats less often.
    HardwareChecks = 9, // A node detects a failing disk, a lost watchdog and a test guest that does not boot.
    EarlierHypervisor = 9, // The programs do not test the hypervisor that they leave behind, so a bad one cannot block their return.
    ProtectedGoal = 9, // Every node can read the token of a wait for both copies.

    Successions = 10, // A VM that replaces another with a user's approval continues its history of backups.
    CancelledRollouts = 10, // A cancelled rollout counts only in the cells that have carried it out.
    AcceptedProblems = 10, // A user can accept the new problems for which a rollout waits.
    DeviceChecks = 10, // A node detects a worn disk and a failed device of a VM.
    IgnoredTokens = 10, // An alert reports a cell that ignores the tokens of people.
    LastSteps = 10, // A job or a cold migration includes the start of its VM, and a drain includes its last migration.
    Lines = 10, // A cell registers the keys of its nodes with its top, which alerts their faults and permits their repairs.
    LanChecks = 10, // Nodes report their own addresses on each LAN, which are compared with those of the VMs.
    HostUpdates = 10, // Nodes report their updates, and a rolling reboot can install them and can stop guests.
    CellAdoptions = 10, // A top adopts waiting machines, and knows the backup repository of each cell.
    Identities = 10, // A person has a display name and owns tokens, and credentials can use each of their grants.
    TrustedProxies = 10, // Reverse proxies supply the addresses of clients, and can end TLS for the web name.
    AuditExport = 10, // The audit log goes to the journal and to a log server.
    Usb = 10, // VMs get USB devices of their hosts, and a VM with a screen migrates live.
    ChosenDisks = 10, // A volume can be left out of backups, and a restore can replace only some disks.
    Smbios = 10, // A VM can have its own SMBIOS identity.
    GuestLimits = 10, // A VM can have limits for its disks, and no nested virtualisation.
    OneSocket = 10, // The vCPUs of a new VM are the cores of one socket.
    Pauses = 10, // The state has the expected and the last pause of each VM for a snapshot or a backup.
    MovedWaits = 10, // Setting the clock moves the waits for cells and for faulty copies along.

    KeptDisks = 11, // A planned move never recreates a disk.
    AwaitedLosses = 11, // A VM whose data is lost stays off until it is restored, or until the loss is accepted.
    IncompleteVms = 11, // A restored or copied VM stays off if it lacks a part, or has the identity of its original.
    KeptTrash = 11, // An item of the trash keeps its time and its snapshots.
    DetachedBackups = 11, // A schedule saves detached volumes.
    SavedBlocks = 11, // After a verification, a copy is repaired only when its node has saved the blocks that differ.
    RiskExtent = 11, // An accepted risk lapses when more data would be lost.
    RivalRecoveries = 11, // A node detects a second recovery of the same generation.
    HostDefaults = 11, // A top without VMs no longer simulates, which an earlier release would report as a fault.
    FailedStarts = 11, // The restart policy `on-failure` leaves a failed start to the retries.
    TokenOwners = 11, // A token can be a service, and a removal decides about the other tokens that the person has created.
    RemovedCells = 11, // A top remembers the cells that it has removed, which then delete their copies of its tokens.
    GroupsSeparator = 11, // Single sign-on has a separator for a groups claim that is a text.
    SessionKeyRotation = 11, // A new authority also replaces the key of OpenStack's sessions.
    CompleteRollouts = 11, // A rollout succeeds only when every cell has carried it out, or was skipped.
    SharedImages = 11, // An image of any project can be shared, and a copy of it is not. Cells learn when that ends.
    SafeNetworks = 11, // A `nat` network is isolated, and is encrypted whenever the cluster is closed. Nodes report all their addresses.
    ReleaseParts = 11, // Alerts report a hypervisor that can lose data, and a host that lacks a part of its release.
}
