//! Receives alerts, and keeps those that a person would still take for firing.

use std::collections::BTreeMap;
use std::sync::Arc;

use anyhow::{Context, Result};
use http_body_util::BodyExt;
use hyper::body::Incoming;
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper::{Request, Response};
use hyper_util::rt::TokioIo;
use parking_lot::Mutex;
use serde::Deserialize;
use serde_json::Value;
use tokio::net::TcpListener;
use tokio_util::task::AbortOnDropHandle;

use crate::history::partial::Alert;

#[derive(Default)]
struct Received {
    /// The alerts by their kind and subject.
    alerts: BTreeMap<String, Alert>,
    /// The kind of each alert that has begun.
    raised: Vec<String>,
}

type Firing = Arc<Mutex<Received>>;

pub struct Webhook {
    pub url: String,
    firing: Firing,
    _server: AbortOnDropHandle<()>,
}

impl Webhook {
    pub fn serve(listener: std::net::TcpListener) -> Result<Self> {
        listener.set_nonblocking(true)?;
        let (url, firing) = (format!("http://{}/", listener.local_addr()?), Firing::default());
        let server = tokio::spawn(accept(TcpListener::from_std(listener)?, Arc::clone(&firing)));
        Ok(Self { url, firing, _server: AbortOnDropHandle::new(server) })
    }

    pub fn firing(&self) -> Vec<Alert> {
        self.firing.lock().alerts.values().cloned().collect()
    }

    pub fn raised(&self) -> Vec<String> {
        self.firing.lock().raised.clone()
    }
}

async fn accept(listener: TcpListener, firing: Firing) {
    while let Ok((stream, _)) = listener.accept().await {
        let firing = Arc::clone(&firing);
        let service = service_fn(move |request| receive(Arc::clone(&firing), request));
        tokio::spawn(http1::Builder::new().keep_alive(false).serve_connection(TokioIo::new(stream), service));
    }
}

async fn receive(firing: Firing, request: Request<Incoming>) -> Result<Response<String>> {
    let mut message: Value = serde_json::from_slice(&request.into_body().collect().await?.to_bytes())?;
    let alerts = message["alerts"].as_array_mut().context("the message has no alerts")?;
    // One message can end an alert and begin its successor.
    alerts.sort_by_key(|alert| alert["state"] == "firing");
    for alert in alerts.iter() {
        let key = format!("{} {}", alert["kind"], alert["subject_id"]);
        let (mut received, parsed) = (firing.lock(), Alert::deserialize(alert)?);
        if alert["state"] == "firing" {
            received.raised.push(parsed.kind.clone());
            received.alerts.insert(key, parsed);
        } else {
            received.alerts.remove(&key);
        }
    }
    Ok(Response::default())
}
