//! A node's report about the option ROM for screens.
#![cfg(target_arch = "x86_64")]

use std::fs;

use crate::daemon::Daemon;

async fn until_reports(node: &Daemon, text: &str) {
    node.until(&format!("the node reports `{text}`"), async |node| {
        let record = node.try_get("/v1/nodes/n1").await?.json;
        record["capabilities"]["screen"].as_str()?.contains(text).then_some(())
    })
    .await;
}

#[tokio::test]
#[ignore = "slow: waits for timers or retries"]
async fn repaired_screen_rom_is_noticed_without_a_restart() {
    let mut node = Daemon::auto("n1", &["init"], true).await;
    node.stop();
    let (rom, settings) = (node.path().join("screen.rom"), node.data_dir().join("holmd.toml"));
    let section = format!("[hypervisor]\nscreen_rom = '{}'", rom.display());
    fs::write(&settings, fs::read_to_string(&settings).unwrap().replace("[hypervisor]", &section)).unwrap();
    let whole = holm_vmm::option_rom::assemble(&[b"MZ"]);
    fs::write(&rom, &whole[..100]).unwrap();
    node.start_auto().await;
    until_reports(&node, "the file is damaged").await;
    fs::write(&rom, whole).unwrap();
    until_reports(&node, "yes").await;
}
