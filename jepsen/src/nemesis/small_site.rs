//! A site of one or two machines behind a NAT router, its uplink, and a top behind a port forward.

mod proxy;

use std::fs::{self, File};
use std::time::Duration;

use anyhow::{Context, Result, ensure};

use self::proxy::Proxy;
use crate::harness::disk::FrozenDisk;
use crate::harness::lan::Lan;
use crate::harness::netns::Network;
use crate::harness::uplink::{Quality, Uplink};
use crate::harness::{Cluster, Setup};
use crate::history::small_site::Fault;

pub const TOP: usize = 2;
const ROUTER: usize = 3;
pub const TOP_PRIVATE: &str = "172.16.0.2";
pub const TOP_PUBLIC: &str = "203.0.113.2:443";
pub const SUBNET: &str = "10.177.0";
const NEW_SUBNET: &str = "10.178.0";
/// The uplink of [`Fault::Dropouts`] is down for the first of these seconds.
const DROPOUT_S: (u64, u64) = (16, 45);

pub struct Site {
    /// It must thaw before the cluster ends.
    frozen: Option<FrozenDisk>,
    proxy: Option<Proxy>,
    uplink: Uplink,
    pub cluster: Cluster,
    pub fault: Fault,
}

impl Site {
    /// # Errors
    /// If a disk or a network cannot be made.
    pub fn prepare(fault: Fault, search_path: String) -> Result<Self> {
        let cluster = Cluster::prepare_isolated(&Setup {
            search_path: Some(search_path),
            networks: true,
            ..Setup::real(ROUTER)
        })?;
        let uplink =
            Uplink::between(cluster.network.as_ref().context("the hosts have no network")?, [ROUTER, TOP])?;
        // The second machine may stay unused.
        File::create(cluster.daemons[1].log_file())?;
        let site = Self { frozen: None, proxy: None, uplink, cluster, fault };
        site.network().shell(ROUTER,
            "ip address add 203.0.113.1/24 dev wan; ip link set wan up; ip route add default dev wan
             echo 1 > /proc/sys/net/ipv4/ip_forward
             nft 'table ip site { chain out { type nat hook postrouting priority 100; oifname wan masquerade; }; }'")?;
        site.network().shell(TOP, &format!(
            "ip link set eth0 down; ip address add {TOP_PRIVATE}/32 dev lo; ip address add 203.0.113.2/24 dev wan; ip link set wan up
             nft 'table ip public {{ chain port {{ type nat hook prerouting priority -100; tcp dport 443 dnat to {TOP_PRIVATE}:7460; }}; }}'
             nft 'table ip private {{ chain wall {{ type filter hook prerouting priority -300; iifname wan ip daddr {TOP_PRIVATE} drop; }}; }}'"))?;
        (0..TOP).try_for_each(|machine| site.wire(machine, SUBNET, machine + 1))?;
        site.set_card("02:00:00:00:00:01")?;
        Ok(site)
    }

    pub fn network(&self) -> &Network {
        self.cluster.network.as_ref().expect("isolated hosts have a network")
    }

    /// # Errors
    /// If the daemon cannot be started.
    pub fn start(&mut self, node: usize) -> Result<()> {
        let daemon = &mut self.cluster.daemons[node];
        let (mut command, log) =
            (daemon.run_command(), File::options().create(true).append(true).open(daemon.log_file())?);
        if let Some(proxy) = self.proxy.as_ref().filter(|_| node != TOP) {
            command.env("https_proxy", &proxy.url).env_remove("no_proxy").env_remove("NO_PROXY");
        }
        daemon.start_as(command.stdout(log.try_clone()?).stderr(log))
    }

    /// # Errors
    /// If the fault has no effect.
    pub fn inject(&mut self, leader: usize) -> Result<()> {
        match self.fault {
            Fault::FrozenDisk | Fault::FrozenDiskOfTwo => {
                self.frozen.insert(self.cluster.scratch.disks[0].freeze()?).verify()?
            }
            Fault::NewCard => {
                self.set_card("02:00:00:00:00:02")?;
                self.reboot(SUBNET, 57)?;
            }
            Fault::NewRouter | Fault::Dropouts => {
                self.network().shell(
                    ROUTER,
                    &format!("ip -4 address flush dev eth0; ip address add {NEW_SUBNET}.4/24 dev eth0"),
                )?;
                self.reboot(NEW_SUBNET, 1)?;
            }
            Fault::TakenAddress => {
                self.network().shell(0, &format!("ip address add {SUBNET}.100/24 dev br0"))?
            }
            Fault::NoInodes => {
                let dir = self.cluster.daemons[0].data_dir().join("junk");
                fs::create_dir(&dir)?;
                let error = (0..).find_map(|number: u32| File::create(dir.join(number.to_string())).err());
                ensure!(
                    error.is_some_and(|it| it.kind() == std::io::ErrorKind::StorageFull),
                    "the disk still has inodes"
                );
                nix::unistd::syncfs(File::open(&dir)?)?;
                self.reboot(SUBNET, 1)?;
            }
            Fault::LostMachine => self.cluster.power_off(&[1])?,
            Fault::LeaderWithoutRoute => self.network().shell(leader, "ip route delete default")?,
            Fault::Mtu(mtu) => self.uplink.set(Quality { mtu, ..Quality::GOOD }),
            Fault::SlowLink | Fault::SlowingLink => {
                self.uplink.set(Quality { round_trip: Duration::from_secs(4), ..Quality::GOOD })
            }
            Fault::Squid | Fault::Tinyproxy => {
                self.network().shell(ROUTER, "echo 0 > /proc/sys/net/ipv4/ip_forward")?;
                self.proxy = Some(Proxy::start(self.fault, self.network(), self.cluster.scratch.path())?);
            }
        }
        Ok(())
    }

    /// Continues a fault that changes with the time.
    pub fn continue_at(&self, time: Duration) {
        if self.fault == Fault::Dropouts {
            let is_down = time.as_secs() % DROPOUT_S.1 < DROPOUT_S.0;
            self.uplink.set(if is_down { Quality { mtu: 0, ..Quality::GOOD } } else { Quality::GOOD });
        }
    }

    /// Ends the faults that no command of Holm can repair.
    ///
    /// # Errors
    /// If the disk refuses.
    pub fn repair(&mut self) -> Result<()> {
        self.uplink.set(Quality::GOOD);
        if self.fault == Fault::NoInodes {
            fs::remove_dir_all(self.cluster.daemons[0].data_dir().join("junk"))?;
        }
        self.frozen.take().map_or(Ok(()), FrozenDisk::thaw)
    }

    fn reboot(&mut self, subnet: &str, host: usize) -> Result<()> {
        self.cluster.power_off(&[0])?;
        Lan::reset(self.network(), 0)?;
        self.cluster.boot(0)?;
        self.wire(0, subnet, host)?;
        self.network().shell(ROUTER, "ip neighbour flush all")?;
        self.start(0)
    }

    fn wire(&self, machine: usize, subnet: &str, host: usize) -> Result<()> {
        self.network().shell(machine, &format!(
            "ip -4 address flush dev eth0; ip link add br0 address 02:00:00:00:01:0{machine} up type bridge; ip link set eth0 master br0
             ip address add {subnet}.{host}/24 broadcast + dev br0; ip route add default via {subnet}.4"))
    }

    fn set_card(&self, mac: &str) -> Result<()> {
        let card =
            self.cluster.daemons[0].place().context("the host is not isolated")?.hardware.join("net/eth0");
        fs::create_dir_all(card.join("device"))?;
        Ok(fs::write(card.join("addr_assign_type"), "0").and(fs::write(card.join("address"), mac))?)
    }
}
