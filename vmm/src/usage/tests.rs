use tempfile::TempDir;

use super::*;

const BOOT: &str = "6f9619ff-8b86-4011-b42d-00c04fc964ff";
const VM: VmId = VmId(uuid::Uuid::from_u128(1));

/// A host with one running VM, whose files have the format of the first release.
struct Host {
    dir: TempDir,
    reader: Reader,
}

impl Host {
    fn new() -> Self {
        let dir = tempfile::tempdir().unwrap();
        let reader = Reader::new(dir.path().join("vms"), BOOT.parse().unwrap());
        let reader = Reader { proc: dir.path().join("proc"), sys: dir.path().join("sys"), ..reader };
        let host = Self { dir, reader };
        host.record_run(BOOT, 40, 900);
        host.write_stat(40, 'S', 900);
        host.write("proc/40/io", "rchar: 1\nread_bytes: 4096\nwrite_bytes: 8192\ncancelled_write_bytes: 3\n");
        host.write(
            &format!("vms/{VM}/spec.json"),
            r#"{"start":{"nics":[{"tap":"ht1","mac":"02:00:00:00:00:01","mtu":1500}]}}"#,
        );
        host.write(
            "proc/net/dev",
            "Inter-| Receive\n  eth0: 10 1 0 0 0 0 0 0 20 1 0 0 0 0 0 0\n   br0: 10 1 0 0 0 0 0 0 20 1 0 0 0 0 0 0\n   \
             ht1: 700 1 0 0 0 0 0 0 300 1 0 0 0 0 0 0\n",
        );
        host
    }

    fn write(&self, name: &str, text: &str) {
        let path = self.dir.path().join(name);
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(path, text).unwrap();
    }

    fn record_run(&self, boot: &str, pid: u32, start_ticks: u64) {
        let record = format!(
            r#"{{"version":1,"epoch":7,"run":2,"boot_id":"{boot}","shim":{{"pid":10,"start_ticks":99}},
            "vmm":{{"pid":{pid},"start_ticks":{start_ticks}}},"api_socket":"a","control_socket":"b",
            "console_socket":"c","cgroup":null}}"#
        );
        self.write(&format!("vms/{VM}/shim.json"), &record);
    }

    fn write_stat(&self, pid: u32, state: char, start_ticks: u64) {
        let stat = format!(
            "{pid} (a) b) {state} 1 2 3 0 -1 0 0 0 0 0 150 50 7 7 20 0 5 0 {start_ticks} 999 256 0\n"
        );
        self.write(&format!("proc/{pid}/stat"), &stat);
    }

    fn write_thread(&self, id: u32, name: &str, waited_ms: u64) {
        self.write(&format!("proc/40/task/{id}/comm"), &format!("{name}\n"));
        self.write(&format!("proc/40/task/{id}/schedstat"), &format!("77 {waited_ms}000000 3\n"));
    }

    fn vm(&mut self) -> Reading {
        self.reader.read(&[(VM, Vec::new())]).vms.remove(&VM).unwrap()
    }
}

fn traffic(device: &str, in_bytes: u64, out_bytes: u64) -> Vec<Traffic> {
    vec![Traffic { device: device.to_owned(), in_bytes, out_bytes }]
}

#[test]
fn screen_adds_only_its_private_memory() {
    let mut host = Host::new();
    host.write(&format!("vms/{VM}/spec.json"), r#"{"start":{"extras":{"has_screen":true}}}"#);
    host.write("proc/10/task/10/children", "39 40 ");
    host.write("proc/39/status", "Name:\tholm-screen\nRssAnon:\t 2 kB\nRssShmem:\t 900 kB\n");
    host.write("proc/40/status", "Name:\tcloud-hyperviso\nRssAnon:\t 100 kB\n");
    assert_eq!(host.vm().memory_bytes, Some(256 * procfs::page_size() + 2048));
}

#[test]
fn vm_is_read_from_the_view_of_its_guest() {
    let expected = Reading {
        process: Some(ProcessId { pid: 40, start_ticks: 900 }),
        cpu_ms: Some(2000),
        cpu_wait_ms: None,
        memory_bytes: Some(1 << 20),
        disk_used_bytes: Some(0),
        disks: traffic("", 4096, 8192),
        interfaces: traffic("0", 300, 700),
    };
    assert_eq!(Host::new().vm(), expected);
}

#[test]
fn interface_that_is_attached_later_is_read_under_its_number() {
    let mut host = Host::new();
    let spec = format!("vms/{VM}/spec.json");
    host.write(&spec, r#"{"start":{}}"#);
    let file = std::fs::File::open(host.dir.path().join(&spec)).unwrap();
    file.set_modified(SystemTime::UNIX_EPOCH).unwrap();
    assert_eq!(host.vm().interfaces, []);
    host.write(&spec, r#"{"start":{"nics":[{"tap":"ht1","index":2,"mac":"02:00:00:00:00:01","mtu":1500}]}}"#);
    assert_eq!(host.vm().interfaces, traffic("2", 300, 700));
}

#[test]
fn only_the_recorded_process_counts() {
    let mut host = Host::new();
    assert!(host.vm().process.is_some());
    let stopped = Reading { disk_used_bytes: Some(0), ..Reading::default() };
    host.write_stat(40, 'Z', 900);
    assert_eq!(host.vm(), stopped, "the VMM has ended");
    host.write_stat(40, 'S', 950);
    assert_eq!(host.vm(), stopped, "another process has its pid");
    host.record_run("00000000-8b86-4011-b42d-00c04fc964ff", 40, 950);
    assert_eq!(host.vm(), stopped, "the record is from another boot");
    host.record_run(BOOT, 40, 950);
    assert_eq!(host.vm().process, Some(ProcessId { pid: 40, start_ticks: 950 }));
}

#[test]
fn disk_space_includes_volumes_and_excludes_holes() {
    let mut host = Host::new();
    let (root, volume) = (format!("vms/{VM}/root.img"), DiskId(uuid::Uuid::from_u128(2)));
    host.write(&root, &"x".repeat(1 << 16));
    host.write(&format!("vms/volumes/{volume}.img"), &"x".repeat(1 << 17));
    let root = std::fs::File::options().write(true).open(host.dir.path().join(root)).unwrap();
    root.set_len(1 << 30).unwrap();
    let readings = host.reader.read(&[(VM, vec![volume])]);
    let used = readings.vms[&VM].disk_used_bytes.unwrap();
    assert!((3 << 16..1 << 20).contains(&used), "{used}");
}

#[test]
fn host_counts_only_physical_devices() {
    let mut host = Host::new();
    host.write("proc/stat", "cpu  100 20 30 9999 500 4 6 77 60 0\ncpu0 1\ncpu1 1\nintr 5\n");
    host.write("proc/meminfo", "MemTotal:  4096 kB\nMemFree: 1 kB\nMemAvailable:  1024 kB\n");
    let disk = |name| format!(" 8 0 {name} 1 0 2 0 1 0 4 0 0 0 0\n");
    host.write("proc/diskstats", &["sda", "sda1", "dm-0", "nvme0c0n1"].map(disk).concat());
    for device in ["class/net/eth0", "block/sda", "block/nvme0c0n1"] {
        host.write(&format!("sys/{device}/device"), "");
    }
    host.write("sys/block/nvme0c0n1/hidden", "1\n");
    let Readings { host, host_size, .. } = host.reader.read(&[]);
    assert_eq!((host.cpu_ms, host_size.cpus), (Some(1600), Some(2)));
    assert_eq!((host.memory_bytes, host_size.memory_bytes), (Some(3 << 20), Some(4 << 20)));
    assert_eq!((host.disks, host.interfaces), (traffic("sda", 1024, 2048), traffic("eth0", 10, 20)));
}

#[test]
fn wait_grows_while_vcpus_come_and_go() {
    let mut host = Host::new();
    host.write_thread(41, "vcpu0", 500);
    host.write_thread(42, "vmm", 0);
    assert_eq!(host.vm().cpu_wait_ms, Some(0));
    host.write_thread(41, "vcpu0", 600);
    host.write_thread(42, "vcpu1", 20);
    host.write_thread(43, "_disk0_q0", 9000);
    assert_eq!(host.vm().cpu_wait_ms, Some(120), "a new thread has taken its name");
    std::fs::remove_dir_all(host.dir.path().join("proc/40/task")).unwrap();
    host.write_thread(44, "vcpu0", 3);
    assert_eq!(host.vm().cpu_wait_ms, Some(123), "the guest has rebooted");
}

#[test]
fn wait_is_unknown_unless_all_vcpus_are_measured() {
    let mut host = Host::new();
    host.write_thread(40, "vmm", 5);
    assert_eq!(host.vm().cpu_wait_ms, None, "there is no vCPU");
    host.write_thread(41, "vcpu0", 5);
    host.write("proc/40/task/42/comm", "vcpu1\n");
    assert_eq!(host.vm().cpu_wait_ms, None, "the file is missing");
    host.write("proc/40/task/42/schedstat", "0 0 0\n");
    assert_eq!(host.vm().cpu_wait_ms, None, "the kernel does not count");
}
