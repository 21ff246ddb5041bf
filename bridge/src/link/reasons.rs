//! Turns Zenoh's errors into what a user can act on.

/// Words of an error, and what they mean.
const MEANINGS: [(&str, &str); 11] = [
    ("Address already in use", "the port is in use, perhaps by a bridge or by rmw_zenohd; choose another one"),
    ("CONNECTION_TO_SELF", "that is this bridge itself; name another computer"),
    ("MAX_LINKS", "it has a connection with this bridge already"),
    ("early eof", "it has closed the connection; if it uses TLS, write tls/ before the address"),
    ("KeyMismatch", "--tls-key is not the key of --tls-certificate; give the two that belong together"),
    ("No private key found", "--tls-key cannot be read; save it without a passphrase"),
    ("peer sent no certificates", "--tls-certificate cannot be read; save it as PEM without a byte order mark"),
    ("BadSignature", NOT_SIGNED),
    ("UnknownIssuer", NOT_SIGNED),
    ("DecryptError", NOT_ACCEPTED),
    ("UnknownCA", NOT_ACCEPTED),
];
const NOT_SIGNED: &str = "--tls-authority has not signed its certificate; use one authority on both sides";
const NOT_ACCEPTED: &str = "it does not accept --tls-certificate; use one authority on both sides";

/// Without places in Zenoh's source, and without ports that change with each try.
pub(super) fn plain(reason: &str) -> String {
    if let Some((_, meaning)) = MEANINGS.iter().find(|(words, _)| reason.contains(words)) {
        return (*meaning).to_owned();
    }
    let ends = [" at /", ". Retry in", " on: Link"].into_iter().filter_map(|end| reason.find(end));
    let parts = reason[..ends.min().unwrap_or(reason.len())].split(": ");
    let parts: Vec<_> = parts.filter(|part| !part.contains(" link") && !part.contains(" listener")).collect();
    parts.join(": ").trim_start_matches('[').to_owned()
}
