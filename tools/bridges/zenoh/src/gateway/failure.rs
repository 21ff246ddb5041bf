//! Error messages for connections that fail, worded so that a user can act on them.

use crate::format::frame::Release;
use std::io::{Error, ErrorKind};
use tokio_rustls::rustls::{self, AlertDescription as Alert, CertificateError as Certificate};
use zenoh_protocol::transport::close::reason;

pub(super) fn because(words: impl Into<String>) -> Error {
    Error::other(words.into())
}

/// Why Zenoh closes a connection in its handshake.
pub(super) fn closed(why: u8) -> Error {
    because(match why {
        reason::CONNECTION_TO_SELF => "that is this bridge itself; name another computer",
        reason::MAX_LINKS => "it has a connection with this bridge already, or is this bridge itself",
        _ => "the handshake of Zenoh has failed; it needs Zenoh 1.0 or newer, and 1.1 for rules with peer=",
    })
}

/// Why a bridge of another release is refused.
pub(crate) fn other_release(theirs: Release) -> Error {
    because(format!(
        "it runs on rmw_shoal {theirs}, but this bridge runs on {}. Install one release on both computers",
        Release::OWN
    ))
}

/// Describes an error. The text contains no time and no local port, so repeated failures give the same text.
pub(super) fn explain(error: &Error) -> String {
    match (error.kind(), error.get_ref().and_then(|inner| inner.downcast_ref())) {
        (_, Some(tls)) => explain_tls(tls).map_or_else(|| format!("TLS has failed: {tls}"), str::to_owned),
        (ErrorKind::AddrInUse, _) => {
            "the port is in use, perhaps by a bridge or by rmw_zenohd; choose another one".into()
        }
        (ErrorKind::UnexpectedEof | ErrorKind::ConnectionReset, _) => "it has closed the connection".into(),
        (ErrorKind::TimedOut, _) => "it does not answer".into(),
        _ => error.to_string(),
    }
}

fn explain_tls(error: &rustls::Error) -> Option<&'static str> {
    use rustls::Error::{AlertReceived, InconsistentKeys, InvalidCertificate, InvalidMessage, NoCertificatesPresented};
    Some(match error {
        InvalidCertificate(Certificate::UnknownIssuer | Certificate::BadSignature) => {
            "--tls-authority has not signed its certificate; use one authority on both sides"
        }
        InvalidCertificate(Certificate::Expired | Certificate::ExpiredContext { .. }) => {
            "its certificate has expired; renew that certificate, or set this computer's clock"
        }
        InvalidCertificate(Certificate::NotValidYet | Certificate::NotValidYetContext { .. }) => {
            "its certificate is not valid yet; set this computer's clock"
        }
        InvalidCertificate(Certificate::NotValidForName | Certificate::NotValidForNameContext { .. }) => {
            "its certificate does not name this address; add the address as a subjectAltName"
        }
        NoCertificatesPresented => "it shows no certificate",
        InvalidMessage(_) => "it does not speak TLS; write tls/ before the address on both sides or on neither",
        AlertReceived(Alert::CertificateExpired) => {
            "by its clock, --tls-certificate has expired or is not valid yet; renew the certificate, or set that clock"
        }
        AlertReceived(Alert::UnknownCA | Alert::DecryptError | Alert::BadCertificate | Alert::CertificateUnknown) => {
            "it does not accept --tls-certificate; use one authority on both sides"
        }
        InconsistentKeys(_) => "--tls-key is not the key of --tls-certificate; give the two that belong together",
        _ => return None,
    })
}
