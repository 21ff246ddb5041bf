//! TLS 1.3 with a certificate on each side. The files are read for each connection, so a renewed certificate needs no
//! restart.

use super::failure::because;
use super::peer::TlsInfo;
use parking_lot::Mutex;
use shoal_bridge_core::options::TlsOptions;
use std::io;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, SystemTime};
use tokio::net::TcpStream;
use tokio_rustls::rustls::client::danger::HandshakeSignatureValid;
use tokio_rustls::rustls::pki_types::pem::PemObject;
use tokio_rustls::rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName, UnixTime};
use tokio_rustls::rustls::server::WebPkiClientVerifier;
use tokio_rustls::rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use tokio_rustls::rustls::{self, ConnectionCommon, DigitallySignedStruct, RootCertStore, crypto, version};
use tokio_rustls::{TlsAcceptor, TlsConnector, TlsStream};

/// The contents of the three PEM files.
struct Identity {
    authority: Arc<RootCertStore>,
    chain: Vec<CertificateDer<'static>>,
    key: PrivateKeyDer<'static>,
}

fn read(option: &str, path: &Path) -> io::Result<Vec<u8>> {
    let bytes = std::fs::read(path).map_err(|reason| because(format!("{option} {}: {reason}", path.display())))?;
    Ok(bytes.strip_prefix("\u{feff}".as_bytes()).map_or(bytes.clone(), <[u8]>::to_vec))
}

fn certificates(option: &str, path: &Path) -> io::Result<Vec<CertificateDer<'static>>> {
    let all: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(&read(option, path)?).collect();
    let unreadable =
        || because(format!("{option} {} has no certificate that can be read; save it as PEM", path.display()));
    all.ok().filter(|all| !all.is_empty()).ok_or_else(unreadable)
}

#[allow(
    deprecated,
    reason = "it has no post-quantum algorithms, but the other provider needs CMake, and Zenoh uses this one"
)]
fn provider() -> Arc<crypto::CryptoProvider> {
    Arc::new(crypto::ring::default_provider())
}

impl Identity {
    fn read(options: &TlsOptions) -> io::Result<Self> {
        let mut authority = RootCertStore::empty();
        for certificate in certificates("--tls-authority", &options.authority)? {
            authority
                .add(certificate)
                .map_err(|reason| because(format!("--tls-authority cannot be used: {reason}")))?;
        }
        let key = PrivateKeyDer::from_pem_slice(&read("--tls-key", &options.key)?);
        let key = key.map_err(|_| because("--tls-key cannot be read; save it as PEM without a passphrase"))?;
        Ok(Self {
            authority: Arc::new(authority),
            chain: certificates("--tls-certificate", &options.certificate)?,
            key,
        })
    }

    fn client(self) -> io::Result<rustls::ClientConfig> {
        let config = rustls::ClientConfig::builder_with_provider(provider()).with_protocol_versions(&[&version::TLS13]);
        let config = config.map_err(io::Error::other)?;
        let config = config.with_root_certificates(self.authority);
        config.with_client_auth_cert(self.chain, self.key).map_err(io::Error::other)
    }

    fn server(self, peer_name: Arc<Mutex<Option<String>>>) -> io::Result<rustls::ServerConfig> {
        let verifier = WebPkiClientVerifier::builder_with_provider(self.authority, provider()).build();
        let recorder = Arc::new(NameRecorder { verifier: verifier.map_err(io::Error::other)?, peer_name });
        let config = rustls::ServerConfig::builder_with_provider(provider()).with_protocol_versions(&[&version::TLS13]);
        let config = config.map_err(io::Error::other)?;
        let config = config.with_client_cert_verifier(recorder);
        config.with_single_cert(self.chain, self.key).map_err(io::Error::other)
    }
}

/// Checks that the files can be used, and warns of an own certificate that has expired.
pub(super) fn check(options: &TlsOptions) -> io::Result<()> {
    let identity = Identity::read(options)?;
    if expiry(&identity.chain) < SystemTime::now() {
        let path = options.certificate.display();
        log::warn!(
            "--tls-certificate {path} has expired, so no peer accepts it; renew it, or set this computer's clock"
        );
    }
    identity.client().map(drop)
}

fn common_name(certificate: &CertificateDer<'_>) -> Option<String> {
    let (_, parsed) = x509_parser::parse_x509_certificate(certificate).ok()?;
    let name = parsed.subject().iter_common_name().next()?.as_str().ok()?;
    Some(name.to_owned())
}

/// The earliest expiry time of these certificates.
fn expiry(chain: &[CertificateDer<'_>]) -> SystemTime {
    let parsed = chain.iter().filter_map(|certificate| x509_parser::parse_x509_certificate(certificate).ok());
    let end = parsed.map(|(_, certificate)| certificate.validity().not_after.timestamp()).min().unwrap_or(0);
    SystemTime::UNIX_EPOCH + Duration::from_secs(end.try_into().unwrap_or(0))
}

fn tls_info<Side>(connection: &ConnectionCommon<Side>, own_expiry: SystemTime) -> io::Result<TlsInfo> {
    let chain = connection.peer_certificates().unwrap_or_default();
    let secret = connection.export_keying_material([0; 32], b"EXPERIMENTAL shoal datagrams", None);
    let (name, expiry) = (chain.first().and_then(common_name), expiry(chain).min(own_expiry));
    Ok(TlsInfo { name, expiry, secret: secret.map_err(io::Error::other)? })
}

pub(super) async fn connect(
    options: &TlsOptions,
    host: &str,
    stream: TcpStream,
) -> io::Result<(TlsStream<TcpStream>, TlsInfo)> {
    let identity = Identity::read(options)?;
    let own_expiry = expiry(&identity.chain);
    // Cut off the `%interface` of a link-local address, because a certificate does not contain it.
    let name = ServerName::try_from(host.split('%').next().unwrap_or(host).to_owned()).map_err(io::Error::other)?;
    let stream = TlsConnector::from(Arc::new(identity.client()?)).connect(name, stream).await?;
    let tls_info = tls_info(stream.get_ref().1, own_expiry)?;
    Ok((stream.into(), tls_info))
}

/// `peer_name` gets the name in the certificate that the peer shows, also if that is refused.
pub(super) async fn accept(
    options: &TlsOptions,
    stream: TcpStream,
    peer_name: Arc<Mutex<Option<String>>>,
) -> io::Result<(TlsStream<TcpStream>, TlsInfo)> {
    let identity = Identity::read(options)?;
    let own_expiry = expiry(&identity.chain);
    let stream = TlsAcceptor::from(Arc::new(identity.server(peer_name)?)).accept(stream).await?;
    let tls_info = tls_info(stream.get_ref().1, own_expiry)?;
    Ok((stream.into(), tls_info))
}

/// Verifies a client's certificate as usual, and records the name in the certificate.
#[derive(Debug)]
struct NameRecorder {
    verifier: Arc<dyn ClientCertVerifier>,
    peer_name: Arc<Mutex<Option<String>>>,
}

impl ClientCertVerifier for NameRecorder {
    fn verify_client_cert(
        &self,
        certificate: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<ClientCertVerified, rustls::Error> {
        *self.peer_name.lock() = common_name(certificate);
        self.verifier.verify_client_cert(certificate, intermediates, now)
    }

    /// Sends the peer no list of accepted authorities. The peer then sends its certificate even if another authority
    /// has signed it, so the refusal can be logged with the peer's name.
    fn root_hint_subjects(&self) -> &[rustls::DistinguishedName] {
        &[]
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        self.verifier.verify_tls12_signature(message, certificate, signature)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        self.verifier.verify_tls13_signature(message, certificate, signature)
    }

    fn supported_verify_schemes(&self) -> Vec<rustls::SignatureScheme> {
        self.verifier.supported_verify_schemes()
    }
}
