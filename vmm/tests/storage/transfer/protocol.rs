//! A source that writes its frames by hand. This fixes the format of version 1, and checks the destination's validation.

use serde_json::{Value, json};

use super::*;

const PREAMBLE: &[u8] = b"holm-disks\0\x01";

fn offer() -> Value {
    let files = [json!({ "item": "root", "data_bytes": 4, "own_bytes": 4 })];
    json!({ "vm": VM, "cluster": PLACED.cluster, "epoch": 7, "volumes": [], "files": files, "fingerprint": null })
}

/// Sends the requests, each `write` with four bytes of data, and returns the destination's result.
async fn exchange(to: &Host, preamble: &[u8], requests: &[Value]) -> Result<(), Error> {
    let mut stream = preamble.to_vec();
    for (position, request) in (0_u64..).zip(requests) {
        let (header, payload) = (request.to_string(), if request["write"].is_null() { "" } else { "data" });
        let (header_bytes, payload_bytes) = (header.len() as u32, payload.len() as u32);
        let lengths = [header_bytes, payload_bytes, !header_bytes ^ payload_bytes.rotate_left(16)];
        let checked =
            [&position.to_le_bytes()[..], blake3::hash(payload.as_bytes()).as_bytes(), header.as_bytes()]
                .concat();
        stream.extend(lengths.map(u32::to_le_bytes).as_flattened());
        stream
            .extend([&blake3::hash(&checked).as_bytes()[..], header.as_bytes(), payload.as_bytes()].concat());
    }
    let (mut near, far) = tokio::io::duplex(1 << 20);
    near.write_all(&stream).await.expect("written");
    tokio::spawn(async move { near.read_to_end(&mut Vec::new()).await });
    receive(to, RESERVED, Box::new(far)).await.expect("joined")
}

fn valid() -> [Value; 5] {
    [
        json!({ "offer": offer() }),
        json!({ "create": { "file": 0, "base": null } }),
        json!({ "resize": { "file": 0, "len": 6 } }),
        json!({ "write": { "file": 0, "runs": [{ "start": 1, "end": 5 }] } }),
        json!({ "sync": { "is_last": true } }),
    ]
}

#[tokio::test]
async fn first_version_is_accepted_and_another_is_refused() {
    let dir = memory_dir();
    let to = Host::open(dir.path());
    assert!(matches!(exchange(&to, b"holm-disks\0\x02", &valid()).await, Err(Error::Version)));
    exchange(&to, PREAMBLE, &valid()).await.expect("received");
    assert_eq!(std::fs::read(to.storage.root_path(VM)).expect("disk"), b"\0data\0");
}

#[tokio::test]
async fn invalid_requests_are_refused() {
    let offer_with = |field: &str, value: Value| {
        let mut offer = offer();
        offer[field] = value;
        (0, json!({ "offer": offer }))
    };
    let file = |item: Value, bytes: u64| json!({ "item": item, "data_bytes": bytes, "own_bytes": 0 });
    let write = |runs: &[(u64, u64)]| {
        let runs: Vec<_> = runs.iter().map(|(start, end)| json!({ "start": start, "end": end })).collect();
        (3, json!({ "write": { "file": 0, "runs": runs } }))
    };
    for (position, request) in [
        offer_with("vm", json!(VOLUME)),
        offer_with("cluster", json!(VOLUME)),
        offer_with("epoch", json!(12)),
        offer_with("volumes", json!([VM])),
        offer_with("files", json!([file(json!("../epoch.json"), 0)])),
        offer_with("files", json!([file(json!({ "volume": "../x" }), 0)])),
        offer_with("files", json!([file(json!({ "volume": VOLUME }), 0)])),
        offer_with("files", json!([file(json!("root"), 0), file(json!("root"), 0)])),
        offer_with("files", json!([file(json!("root"), u64::MAX)])),
        (0, json!({ "sync": { "is_last": true } })),
        (1, json!({ "sync": { "is_last": true } })),
        (1, json!({ "create": { "file": 1, "base": null } })),
        (1, json!({ "create": { "file": 0, "base": 0 } })),
        (1, json!({ "list": { "file": 0, "piece_bytes": 0 } })),
        (2, json!({ "create": { "file": 0, "base": null } })),
        (2, json!({ "resize": { "file": 0, "len": u64::MAX } })),
        (3, json!({ "erase": { "file": 0, "range": { "start": 0, "end": 7 } } })),
        write(&[(3, 7)]),
        write(&[(5, 1)]),
        write(&[(0, 5)]),
        write(&[(0, 2), (1, 3)]),
        write(&[(u64::MAX - 4, u64::MAX)]),
    ] {
        let (dir, mut requests) = (memory_dir(), valid());
        let to = Host::open(dir.path());
        requests[position] = request;
        let received = exchange(&to, PREAMBLE, &requests).await;
        assert!(matches!(received, Err(Error::Invalid(_))), "{}: {received:?}", requests[position]);
        assert!(position == 0 || start_refusal(&to).await.is_some());
    }
}
