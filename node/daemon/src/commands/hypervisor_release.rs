//! Chooses the release of Cloud Hypervisor and of its firmware, and the checksums that their files must have.

use holm_model::hypervisor_versions::can_lose_data;
use holm_model::node::version_number;
use holm_raft::ClusterHypervisor;

use crate::cli::HypervisorRelease;

/// The release against which the tests with real guests run, and the SHA-256 of its `cloud-hypervisor-static`.
const TESTED: (&str, &str) = ("v55.0", "ce7133bf535ed5a4e2a63ea1f26025445a5b1241f73ddfb81ff2fbcb2e803a59");
/// A host with a kernel before Linux 6.8 can request this release by name.
const FOR_OLD_KERNELS: (&str, &str) =
    ("v53.0", "448af3d4e59b22c2987f7df94c213ad40fb53a10d437e42b5ee6c4fce7c29ecc");
/// The firmware that the tests of that release use, and the SHA-256 of its `CLOUDHV.fd`.
const FIRMWARE: (&str, &str) =
    ("ch-1e1b96f126", "9fb511fc0dd423d90a79615a90a8ace9b9e078b4a115ea2c459e0ac2f4e60218");

/// A file of a release.
#[derive(Debug, PartialEq, Eq)]
pub struct Wanted {
    pub tag: String,
    /// The file must have one of these. Empty if no checksum is available.
    pub checksums: Vec<String>,
    /// Whether the user gave the checksum. It then also applies to a file from `--from`.
    pub is_checksum_given: bool,
}

/// The tag of the release that a program with this version was built from.
pub fn tag_of(version: &str) -> String {
    let number = version_number(version);
    format!("v{}.{}", number / 1_000_000, number / 1000 % 1000)
}

pub fn program(options: &HypervisorRelease, cluster: Option<&ClusterHypervisor>) -> Wanted {
    let of_cluster = cluster.filter(|it| !can_lose_data(&it.version)).map(|it| tag_of(&it.version));
    let tag = options.hypervisor_release.clone().or(of_cluster).unwrap_or_else(|| TESTED.0.to_owned());
    let tested =
        [TESTED, FOR_OLD_KERNELS].into_iter().find(|(known, _)| *known == tag).map(|(_, it)| it.to_owned());
    let of_nodes = cluster
        .filter(|cluster| tag_of(&cluster.version) == tag)
        .into_iter()
        .flat_map(|it| it.checksums.clone());
    let known = tested.into_iter().chain(of_nodes).collect();
    wanted(tag, options.hypervisor_sha256.as_ref(), known)
}

pub fn firmware(options: &HypervisorRelease) -> Wanted {
    wanted(FIRMWARE.0.to_owned(), options.firmware_sha256.as_ref(), vec![FIRMWARE.1.to_owned()])
}

fn wanted(tag: String, given: Option<&String>, mut known: Vec<String>) -> Wanted {
    known.sort();
    known.dedup();
    Wanted {
        tag,
        checksums: given.map_or(known, |given| vec![given.clone()]),
        is_checksum_given: given.is_some(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn cluster(version: &str) -> ClusterHypervisor {
        ClusterHypervisor { version: version.into(), checksums: vec!["ff".into(), "ff".into()] }
    }

    #[test]
    fn new_node_gets_the_release_and_checksum_of_its_cluster() {
        let chosen = |cluster| {
            let wanted = program(&HypervisorRelease::default(), cluster);
            format!(
                "{} {}",
                wanted.tag,
                wanted.checksums.iter().map(|it| &it[..2]).collect::<Vec<_>>().join(" ")
            )
        };
        let (later, built) = (cluster("v56.1.0"), cluster("v55.0-246-gae44c2971"));
        let faulty = cluster("v53.0");
        assert_eq!(chosen(None), "v55.0 ce");
        assert_eq!(chosen(Some(&faulty)), "v55.0 ce", "a release that can lose data is not spread");
        assert_eq!(chosen(Some(&later)), "v56.1 ff");
        assert_eq!(chosen(Some(&built)), "v55.0 ce ff");
    }

    #[test]
    fn checksum_of_another_release_is_not_used() {
        let options = HypervisorRelease { hypervisor_release: Some("v56.0".into()), ..Default::default() };
        assert_eq!(program(&options, Some(&cluster("v54.0"))).checksums, [""; 0]);
        let options = HypervisorRelease { hypervisor_sha256: Some("aa".into()), ..Default::default() };
        assert_eq!(program(&options, Some(&cluster("v54.0"))).checksums, ["aa"]);
    }
}
