//! A support bundle has the logs of all nodes that respond, and no secret.

use std::fs;
use std::io::Read;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use holm_testing::{send_signal, until_some};
use nix::sys::signal::Signal;

use crate::cluster::Cluster;
use crate::s3::minio::{self, Minio};

/// All secrets that the test chooses contain this word.
const WORD: &str = "sesame";

/// The paths and the contents of a bundle's files as one text, and the command's messages.
fn bundle(site: &Cluster, options: &str) -> (String, String) {
    let output = site.run(&format!("support-bundle @/bundle.tar.gz{options}"));
    let messages = String::from_utf8_lossy(&output.stderr).into_owned();
    assert!(output.status.success(), "{messages}");
    let mut bytes = Vec::new();
    flate2::read::GzDecoder::new(fs::File::open(site.path("bundle.tar.gz")).unwrap())
        .read_to_end(&mut bytes)
        .unwrap();
    fs::remove_file(site.path("bundle.tar.gz")).unwrap();
    (String::from_utf8_lossy(&bytes).into_owned(), messages)
}

/// The secret number of a node's key in PKCS #8, in the forms that a program might print.
fn spellings_of_key(node: &serde_json::Value) -> [String; 3] {
    let key = fs::read(format!("{}/private.key", node["data_dir"].as_str().unwrap())).unwrap();
    let number = &key[36..66];
    let decimal = format!("{number:?}").trim_matches(['[', ']']).to_owned();
    [STANDARD.encode(number), number.iter().map(|byte| format!("{byte:02x}")).collect(), decimal]
}

/// Returns the secrets that Holm has generated.
fn plant_secrets(site: &mut Cluster) -> Vec<String> {
    for (name, text) in [
        ("debian.raw", "x".repeat(4096)),
        ("token", "sesame-token".to_owned()),
        ("password", "sesame-password".to_owned()),
        ("passphrase", "the passphrase is sesame".to_owned()),
        ("user-data", "#cloud-config\npassword: sesame-user-data\n".to_owned()),
    ] {
        fs::write(site.path(name), text).unwrap();
    }
    fs::create_dir(site.path("usb")).unwrap();
    site.good("dev up --nodes 3 --hypervisor simulated");
    site.good("dev guest @/kernel.elf");
    for line in [
        "image import @/debian.raw",
        "image import @/kernel.elf --name kernel",
        "vm create db --image debian --memory 64M --disk 1G --user-data @/user-data --description sesame-description",
        "vm create direct --image kernel --memory 64M --cmdline password=sesame-cmdline",
        "snapshot create db",
        "backup repository create usb @/usb --passphrase-file @/passphrase",
        "alert target create hook --webhook http://127.0.0.1:9/sesame-path --token-file @/token",
        "alert target create mail --email a@example.com --smtp 127.0.0.1:9 --tls starttls --user anna --password-file @/password",
    ] {
        site.good(line);
    }
    site.bad("alert target test hook", &[]);
    let mut secrets = vec![WORD.to_owned()];
    if let Some(minio) = Minio::start("credentials in a support bundle") {
        let credentials = [
            ("AWS_ACCESS_KEY_ID", minio::KEY),
            ("AWS_SECRET_ACCESS_KEY", minio::SECRET),
            ("AWS_REGION", minio::REGION),
        ];
        site.variables.extend(credentials.map(|(name, value)| (name, value.to_owned())));
        site.variables.push(("AWS_ENDPOINT_URL", format!("http://{}", minio.address)));
        site.good("backup repository create offsite s3://backups/berlin --passphrase-file @/passphrase");
        secrets.extend([minio::KEY, minio::SECRET].map(str::to_owned));
    }
    site.variables.push((
        "HOLM_ENDPOINTS",
        format!("unix:{}/api.sock", site.dev.nodes()[0]["run_dir"].as_str().unwrap()),
    ));
    site.good("access close");
    secrets.push(
        site.json("access token create till --role operator --project default")["token"]
            .as_str()
            .unwrap()
            .to_owned(),
    );
    secrets.extend(["node token create", "cell token create"].map(|line| site.good(line).trim().to_owned()));
    secrets.extend(site.dev.nodes().iter().flat_map(spellings_of_key));
    secrets
}

#[test]
fn bundle_has_no_planted_secret_also_without_a_quorum() {
    let Some(mut site) = Cluster::down() else { return };
    let secrets = plant_secrets(&mut site);
    let assert_clean = |text: &str| {
        for secret in &secrets {
            assert_eq!(text.lines().find(|line| line.contains(secret.as_str())), None, "{secret}");
        }
        assert!(
            ["check.json", "events.log", "\"name\": \"direct\"", "nodes/n1/holmd.log"]
                .iter()
                .all(|part| text.contains(part))
        );
    };
    let (text, messages) = bundle(&site, "");
    assert_clean(&text);
    assert!(text.contains("nodes/n3/holmd.log") && !messages.contains("lacks"), "{messages}");
    assert!(text.contains("operations.json") && text.contains("\"kind\": \"snapshot\""));
    assert!(text.contains("backups.json") && text.contains("\"name\": \"usb\""));

    [1, 2].into_iter().for_each(|node| send_signal(site.dev.pid(node), Signal::SIGKILL));
    let (text, messages) = bundle(&site, "");
    assert_clean(&text);
    assert!(
        messages.contains("lacks the logs of node `n2`") && text.contains("Missing: the logs of node `n3`"),
        "{messages}"
    );
}

#[test]
fn top_collects_the_bundle_of_a_cell() {
    let (Some(top), Some(cell)) = (Cluster::down(), Cluster::down()) else { return };
    [&top, &cell].into_iter().for_each(|site| drop(site.good("dev up --nodes 1 --hypervisor simulated")));
    let token = top.good("cell token create");
    cell.good(&format!("cell join {} --name berlin", token.trim()));
    cell.good("node cordon n1 --reason only-in-berlin");
    until_some("the cell is connected", || (top.json("cell show berlin")["up"] == true).then_some(()));
    let (text, _) = bundle(&top, " --cell berlin");
    let id = cell.json("cluster status")["id"].as_str().unwrap().to_owned();
    assert!(
        text.contains(&format!("\"id\": \"{id}\""))
            && text.contains("only-in-berlin")
            && !text.contains(token.trim())
    );
    top.bad("support-bundle @/other.tar.gz --cell paris", &["paris"]);
}

#[test]
fn bundle_without_a_daemon_has_no_password_of_the_settings() {
    let Some(mut site) = Cluster::down() else { return };
    let dir = site.path("node").display().to_string();
    site.variables
        .extend([("HOLM_ENDPOINTS", format!("unix:{dir}/api.sock")), ("HOLMD_DATA_DIR", dir.clone())]);
    site.bad("support-bundle @/bundle.tar.gz --local", &["as root on a node"]);

    fs::create_dir(&dir).unwrap();
    let settings = format!(
        "name = 'n1'\nrun_dir = '{dir}'\npeer.listen = '127.0.0.1:1'\napi.listen = '127.0.0.1:2'\n\
         [ups]\nname = 'ups@127.0.0.1:3'\ncycle_command = ['false -p sesame-ups']\n\
         [shutdown]\ncommand = ['false sesame-off']\n[reboot]\n"
    );
    fs::write(site.path("node/holmd.toml"), &settings).unwrap();
    fs::write(site.path("node/holmd.error"), "sesame-ups was refused\n").unwrap();
    let (text, messages) = bundle(&site, "");
    assert!(messages.contains("without a daemon") && !text.contains(WORD), "{messages}");
    for part in ["nodes/n1/journal.log", "false [removed]", "[removed] was refused"] {
        assert!(text.contains(part), "{part}");
    }

    fs::write(site.path("node/holmd.toml"), settings + "comand = 'false sesame'\n").unwrap();
    let (text, _) = bundle(&site, " --local");
    assert!(text.contains("line 11: unknown field `comand`") && !text.contains(WORD));
}
