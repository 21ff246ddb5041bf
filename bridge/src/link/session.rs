//! Opening the Zenoh session.

use super::reasons::plain;
use crate::error::{link, Result};
use serde_json::json;
use std::path::PathBuf;
use zenoh::{Config, Session, Wait};

/// Where the bridge meets others.
#[derive(Clone, Debug, Default)]
pub struct LinkOptions {
    /// Where others may connect, for example `tcp/127.0.0.1:7447`.
    pub listen: Vec<String>,
    /// Where the bridge connects. It tries again until it succeeds, and after each loss.
    pub connect: Vec<String>,
    /// Certificates, for endpoints that begin with `tls/`.
    pub tls: Option<TlsOptions>,
}

/// PEM files of TLS. Both sides show a certificate, and check the other's.
#[derive(Clone, Debug)]
pub struct TlsOptions {
    /// The authority that has signed the certificates of others.
    pub authority: PathBuf,
    /// The own certificate.
    pub certificate: PathBuf,
    /// Its private key.
    pub key: PathBuf,
}

/// How long a query may take that says nothing else, in milliseconds.
const QUERY_TIMEOUT: u64 = 600_000;

/// How long one message may take on a slow link, in microseconds: an hour. Zenoh closes the link then. A dead link does
/// not take that long, because its socket fails.
const LONGEST_MESSAGE: u64 = 3_600_000_000;

/// Opens a session that meets exactly the others that the options name: it neither sends to multicast addresses nor
/// connects to what others tell it of.
pub fn open(options: &LinkOptions) -> Result<Session> {
    let retry = json!({ "period_init_ms": 250, "period_max_ms": 2000, "period_increase_factor": 2 });
    // Lanes may wait, and drop what has to be dropped where it is counted. The times are microseconds.
    let queue = json!({
        "size": { "interactive_low": 4, "data_high": 4, "data": 4, "data_low": 4, "background": 4 },
        "congestion_control": {
            "drop": { "wait_before_drop": 5_000_000, "max_wait_before_drop_fragments": LONGEST_MESSAGE },
            "block": { "wait_before_close": LONGEST_MESSAGE },
        },
    });
    let mut config = json!({
        "mode": "router",
        "listen": { "endpoints": options.listen },
        "connect": { "endpoints": options.connect, "timeout_ms": -1, "exit_on_failure": false, "retry": retry },
        "scouting": {
            "delay": 0,
            "multicast": { "enabled": false },
            "gossip": { "enabled": true, "autoconnect": { "router": [], "peer": [], "client": [] } },
        },
        "timestamping": { "enabled": true },
        "queries_default_timeout": QUERY_TIMEOUT,
        "transport": { "link": { "tx": { "queue": queue } } },
        "adminspace": { "enabled": false },
    });
    if let Some(TlsOptions { authority, certificate, key }) = &options.tls {
        config["transport"]["link"]["tls"] = json!({
            "root_ca_certificate": authority,
            "enable_mtls": true,
            "listen_certificate": certificate,
            "listen_private_key": key,
            "connect_certificate": certificate,
            "connect_private_key": key,
        });
    }
    let config = Config::from_json5(&config.to_string()).map_err(link("these options cannot be used for Zenoh"))?;
    let place = if options.listen.is_empty() { "no endpoint".to_owned() } else { options.listen.join(", ") };
    zenoh::open(config)
        .wait()
        .map_err(|reason| plain(&reason.to_string()))
        .map_err(link(format!("cannot listen on {place}")))
}
