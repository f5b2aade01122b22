//! A cell without a cluster. It joins an open top, and gives the same plan for every file.

use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::TcpStream;
use std::time::Duration;

use anyhow::Context;
use base64::prelude::{BASE64_URL_SAFE_NO_PAD, Engine};
use serde_json::{Value, json};
use sha2::{Digest, Sha256};

use crate::client::Client;

/// The top waits for news on one of them.
const CONNECTIONS: usize = 2;
const NO_ID: &str = "00000000-0000-0000-0000-000000000000";

/// Its threads end with the top.
pub fn start(endpoint: &str, token: &str, number: usize, plan: &str) -> anyhow::Result<()> {
    let invitation = BASE64_URL_SAFE_NO_PAD.decode(token.trim().rsplit('.').next().unwrap_or_default())?;
    let invitation: Value = serde_json::from_slice(&invitation)?;
    let credential = format!("holm_{}", invitation["s"].as_str().context("the token has no secret")?);
    let secret = format!("{number:043}");
    let join = json!({
        "cell": format!("10000000-0000-0000-0000-{number:012}"),
        "name": format!("cell{number}"),
        "secret": Sha256::digest(&secret).to_vec(),
    });
    Client::with_token(endpoint, Duration::from_secs(30), Some(&credential))
        .post("/v1/from-cells/join", &join)?;
    for _ in 0..CONNECTIONS {
        let (address, secret, plan) = (endpoint.replace("http://", ""), secret.clone(), plan.to_owned());
        std::thread::spawn(move || {
            while let Ok(link) = TcpStream::connect(&address) {
                drop(serve(&link, &address, &secret, &plan));
                std::thread::sleep(Duration::from_millis(100));
            }
        });
    }
    Ok(())
}

fn serve(mut link: &TcpStream, address: &str, secret: &str, plan: &str) -> io::Result<()> {
    link.set_nodelay(true)?;
    let headers = format!(
        "Host: {address}\r\nAuthorization: Bearer holm_{secret}\r\nConnection: upgrade\r\nUpgrade: holm-cell"
    );
    link.write_all(format!("GET /v1/from-cells/link HTTP/1.1\r\n{headers}\r\n\r\n").as_bytes())?;
    let mut reader = BufReader::new(link);
    read_message(&mut reader)?;
    loop {
        let (first_line, body) = read_message(&mut reader)?;
        let response = if first_line.contains("/site-plan") {
            plan.to_owned()
        } else {
            std::thread::sleep(Duration::from_millis(body["wait_ms"].as_u64().unwrap_or(0)));
            let (summary, tally) = (json!({ "nodes": 1, "nodes_up": 1 }), json!({ "vms": 0, "ids": NO_ID }));
            let common = json!({ "generation": u32::MAX, "revision": 0 });
            json!({ "revision": 1, "summary": summary, "vms": [], "ids": [], "tally": tally, "common": common }).to_string()
        };
        link.write_all(
            format!("HTTP/1.1 200 OK\r\nContent-Length: {}\r\n\r\n{response}", response.len()).as_bytes(),
        )?;
    }
}

/// The first line and the JSON body of an HTTP message.
fn read_message(reader: &mut BufReader<&TcpStream>) -> io::Result<(String, Value)> {
    let head: Vec<String> =
        reader.lines().map_while(Result::ok).take_while(|line| !line.is_empty()).collect();
    let length =
        head.iter().find_map(|line| line.to_lowercase().strip_prefix("content-length: ")?.parse().ok());
    let mut body = vec![0; length.unwrap_or(0)];
    reader.read_exact(&mut body)?;
    let first_line = head.into_iter().next().ok_or(io::ErrorKind::UnexpectedEof)?;
    Ok((first_line, serde_json::from_slice(&body).unwrap_or_default()))
}
