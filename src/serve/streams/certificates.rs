//! The certificates of encrypted transports, which can be replaced while the server runs.
//!
//! ```text
//!   PEM files ──► LiveCertificate ◄── used by every handshake (TLS, HTTPS, QUIC)
//!                  │ reload: if the new files are invalid, the old certificate stays
//!                  └ file metadata is compared to detect a change
//! ```
//!
//! Open connections continue with the certificate that they began with. An expired certificate is served with a
//! warning: clients that do not authenticate the server (RFC 7858 section 4.1) still have their privacy.

use std::{
    fs, io,
    path::{Path, PathBuf},
    sync::{Arc, Mutex, PoisonError},
    time::SystemTime,
};

use arc_swap::ArcSwap;
use jiff::tz::TimeZone;
use rustls::{
    Error as TlsError, InconsistentKeys,
    crypto::{CryptoProvider, ring},
    pki_types::{CertificateDer, PrivateKeyDer, pem, pem::PemObject as _},
    server::{ClientHello, ResolvesServerCert},
    sign::CertifiedKey,
};
use thiserror::Error;

use crate::listener::CertificateFiles;

/// Why a certificate cannot be used. Its files must change before a retry can help.
#[derive(Debug, Error)]
pub enum CertificateError {
    /// A file cannot be read.
    #[error("{} cannot be read", file.display())]
    Read {
        /// The file.
        file: PathBuf,
        /// The system's error.
        source: io::Error,
    },
    /// A file is not valid PEM.
    #[error("{} is not a PEM file", file.display())]
    Pem {
        /// The file.
        file: PathBuf,
        /// What is wrong.
        source: pem::Error,
    },
    /// There is no certificate in a file.
    #[error("{} has no certificate (`-----BEGIN CERTIFICATE-----`)", file.display())]
    NoCertificate {
        /// The file.
        file: PathBuf,
    },
    /// There is no unencrypted private key in a file.
    #[error("{} has no unencrypted private key (`-----BEGIN PRIVATE KEY-----`)", file.display())]
    NoKey {
        /// The file.
        file: PathBuf,
    },
    /// The key is of an unsupported kind: it must be RSA, ECDSA P-256 or P-384, or Ed25519.
    #[error("{} has a key that cannot be used; it must be RSA, ECDSA P-256 or P-384, or Ed25519", file.display())]
    Key {
        /// The file.
        file: PathBuf,
        /// What is wrong.
        source: TlsError,
    },
    /// The first certificate cannot be parsed.
    #[error("the first certificate in {} is damaged", file.display())]
    Certificate {
        /// The file.
        file: PathBuf,
        /// What is wrong.
        source: TlsError,
    },
    /// The key does not match the certificate.
    #[error("the key in {} does not match the first certificate in {}", key.display(), certificate.display())]
    Mismatch {
        /// The file of the chain.
        certificate: PathBuf,
        /// The file of the key.
        key: PathBuf,
    },
}

/// A certificate with its key, and the files that it came from.
#[derive(Debug)]
pub(crate) struct LiveCertificate {
    files: CertificateFiles,
    current: ArcSwap<CertifiedKey>,
    /// The state of the files when they were last read, successfully or not.
    seen: Mutex<[Option<FileVersion>; 2]>,
}

/// Changes when a file is written or replaced: modification time, length, inode.
type FileVersion = (SystemTime, u64, u64);

impl LiveCertificate {
    /// Reads the files.
    pub(crate) fn open(files: &CertificateFiles) -> Result<Arc<Self>, CertificateError> {
        // Read the metadata before the content, so that a change in between is not missed.
        let seen = Mutex::new(file_versions(files));
        let current = ArcSwap::from_pointee(read(files)?);
        Ok(Arc::new(Self { files: files.clone(), current, seen }))
    }

    pub(crate) fn files(&self) -> &CertificateFiles {
        &self.files
    }

    /// Rereads the files. On an error the old certificate stays.
    pub(crate) fn reload(&self) -> Result<(), CertificateError> {
        *self.seen.lock().unwrap_or_else(PoisonError::into_inner) = file_versions(&self.files);
        self.current.store(Arc::new(read(&self.files)?));
        tracing::info!(certificate = %self.files.certificate.display(), "a certificate was reloaded");
        Ok(())
    }

    /// True if the files have changed since they were last read.
    pub(crate) fn is_changed(&self) -> bool {
        *self.seen.lock().unwrap_or_else(PoisonError::into_inner) != file_versions(&self.files)
    }
}

impl ResolvesServerCert for LiveCertificate {
    fn resolve(&self, _: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        Some(self.current.load_full())
    }
}

#[derive(Debug)]
struct Reloading(Arc<LiveCertificate>);

impl ResolvesServerCert for Reloading {
    fn resolve(&self, hello: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        if self.0.is_changed()
            && let Err(error) = self.0.reload()
        {
            tracing::warn!(%error, "the new certificate is invalid; the previous one stays in use");
        }
        self.0.resolve(hello)
    }
}

/// The cryptography provider of all listeners.
#[expect(deprecated, reason = "ring is the one TLS backend, and has no post-quantum algorithms")]
pub(crate) fn provider() -> Arc<CryptoProvider> {
    Arc::new(ring::default_provider())
}

impl CertificateFiles {
    /// Reads both files and checks that they match, as a listener does when it starts.
    ///
    /// # Errors
    ///
    /// [`CertificateError`] if a listener would refuse them.
    pub fn check(&self) -> Result<(), CertificateError> {
        read(self).map(drop)
    }

    /// Returns a certificate resolver that checks the files for changes at each handshake.
    ///
    /// That suits only a listener with few connections. If new files are invalid, the old certificate stays.
    pub fn resolver(&self) -> Result<Arc<dyn ResolvesServerCert>, CertificateError> {
        Ok(Arc::new(Reloading(LiveCertificate::open(self)?)))
    }
}

fn read(files: &CertificateFiles) -> Result<CertifiedKey, CertificateError> {
    let CertificateFiles { certificate, key } = files;
    let octets = octets(certificate)?;
    let chain: Vec<_> = CertificateDer::pem_slice_iter(&octets)
        .collect::<Result<_, _>>()
        .map_err(|source| CertificateError::Pem { file: certificate.clone(), source })?;
    let Some(first) = chain.first() else {
        return Err(CertificateError::NoCertificate { file: certificate.clone() });
    };
    let lifetime = Validity::of(first);
    let private = PrivateKeyDer::from_pem_slice(&self::octets(key)?).map_err(|source| match source {
        pem::Error::NoItemsFound => CertificateError::NoKey { file: key.clone() },
        source => CertificateError::Pem { file: key.clone(), source },
    })?;
    let private = provider()
        .key_provider
        .load_private_key(private)
        .map_err(|source| CertificateError::Key { file: key.clone(), source })?;
    let certified = CertifiedKey::new(chain, private);
    match certified.keys_match() {
        Ok(()) | Err(TlsError::InconsistentKeys(InconsistentKeys::Unknown)) => {}
        Err(TlsError::InconsistentKeys(_)) => {
            return Err(CertificateError::Mismatch { certificate: certificate.clone(), key: key.clone() });
        }
        Err(source) => return Err(CertificateError::Certificate { file: certificate.clone(), source }),
    }
    if let Some(lifetime) = lifetime {
        lifetime.warn(certificate);
    }
    Ok(certified)
}

fn octets(file: &Path) -> Result<Vec<u8>, CertificateError> {
    fs::File::open(file)
        .and_then(mcdns_model::bounded::pem)
        .map_err(|source| CertificateError::Read { file: file.to_owned(), source })
}

fn file_versions(files: &CertificateFiles) -> [Option<FileVersion>; 2] {
    use std::os::unix::fs::MetadataExt as _;
    [&files.certificate, &files.key].map(|file| {
        let found = fs::metadata(file).ok()?;
        Some((found.modified().ok()?, found.len(), found.ino()))
    })
}

/// Period of validity: `YYYYMMDDHHMMSS` in UTC, which sort chronologically.
#[derive(Debug, PartialEq, Eq)]
struct Validity {
    start: String,
    end: String,
}

impl Validity {
    /// Reads `validity` of an X.509 certificate (RFC 5280 section 4.1); `None` if it is not found.
    fn of(certificate: &[u8]) -> Option<Self> {
        const SEQUENCE: u8 = 0x30;
        const VERSION: u8 = 0xa0;
        let (_, certificate, _) = element(certificate)?;
        let (_, mut rest, _) = element(certificate)?;
        // The version is optional; serial number, algorithm and issuer precede the validity.
        if rest.first() == Some(&VERSION) {
            rest = element(rest)?.2;
        }
        for _ in 0..3 {
            rest = element(rest)?.2;
        }
        let (SEQUENCE, validity, _) = element(rest)? else { return None };
        let (start_tag, start, rest) = element(validity)?;
        let (end_tag, end, _) = element(rest)?;
        Some(Self { start: time(start_tag, start)?, end: time(end_tag, end)? })
    }

    /// Logs a warning if the certificate is not valid now.
    fn warn(&self, file: &Path) {
        let now = jiff::Timestamp::now().to_zoned(TimeZone::UTC).strftime("%Y%m%d%H%M%S").to_string();
        let (certificate, Self { start, end }) = (file.display(), self);
        if *end < now {
            tracing::warn!(%certificate, %end, "a certificate has expired; clients that check it will not connect");
        } else if now < *start {
            tracing::warn!(%certificate, %start, "a certificate is not valid yet; clients that check it will not connect");
        }
    }
}

/// The first element of DER: its tag, its content, and what follows (X.690 section 8.1).
fn element(der: &[u8]) -> Option<(u8, &[u8], &[u8])> {
    let (&tag, rest) = der.split_first()?;
    let (&short, mut rest) = rest.split_first()?;
    let mut length = usize::from(short);
    if short & 0x80 != 0 {
        let count = usize::from(short & 0x7f);
        let octets = rest.get(..count).filter(|_| (1..=4).contains(&count))?;
        length = octets.iter().fold(0, |length, &octet| length << 8 | usize::from(octet));
        rest = &rest[count..];
    }
    Some((tag, rest.get(..length)?, rest.get(length..)?))
}

/// `UTCTime` or `GeneralizedTime` as required by RFC 5280 section 4.1.2.5.
fn time(tag: u8, content: &[u8]) -> Option<String> {
    const UTC_TIME: u8 = 0x17;
    const GENERALIZED_TIME: u8 = 0x18;
    let digits = std::str::from_utf8(content).ok()?.strip_suffix('Z')?;
    match (tag, digits.len()) {
        // "Where YY is greater than or equal to 50, the year SHALL be interpreted as 19YY".
        (UTC_TIME, 12) => Some(format!("{}{digits}", if digits < "50" { "20" } else { "19" })),
        (GENERALIZED_TIME, 14) => Some(digits.to_owned()),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use std::error::Error as _;

    use rcgen::{CertificateParams, KeyPair, date_time_ymd};

    use super::*;

    struct TestCertificate {
        certificate: String,
        key: String,
        der: Vec<u8>,
    }

    fn make() -> TestCertificate {
        let key = KeyPair::generate().expect("a key");
        let mut params = CertificateParams::new(vec!["ns1.example.com".into()]).expect("a name");
        (params.not_before, params.not_after) = (date_time_ymd(2001, 2, 3), date_time_ymd(2051, 4, 5));
        let certificate = params.self_signed(&key).expect("signed");
        TestCertificate { certificate: certificate.pem(), key: key.serialize_pem(), der: certificate.der().to_vec() }
    }

    fn write(directory: &Path, certificate: &str, key: &str) -> CertificateFiles {
        let files = CertificateFiles { certificate: directory.join("tls.crt"), key: directory.join("tls.key") };
        fs::write(&files.certificate, certificate).expect("written");
        fs::write(&files.key, key).expect("written");
        files
    }

    #[test]
    fn each_certificate_error_names_its_file() {
        let directory = tempfile::tempdir().expect("a directory");
        let (one, two) = (make(), make());
        let cases = [
            (one.certificate.as_str(), two.key.as_str(), "the key in tls.key does not match the first certificate"),
            ("nothing", &one.key, "tls.crt has no certificate"),
            (&one.key, &one.key, "tls.crt has no certificate"),
            (&one.certificate, &one.certificate, "tls.key has no unencrypted private key"),
            (&one.certificate, "", "tls.key has no unencrypted private key"),
            ("-----BEGIN CERTIFICATE-----\nAAAA\n", &one.key, "tls.crt is not a PEM file"),
            (
                "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n",
                &one.key,
                "the first certificate in tls.crt is damaged",
            ),
            (
                &one.certificate,
                "-----BEGIN PRIVATE KEY-----\nAAAA\n-----END PRIVATE KEY-----\n",
                "tls.key has a key that cannot be used",
            ),
        ];
        let prefix = format!("{}/", directory.path().display());
        for (certificate, key, expected) in cases {
            let files = write(directory.path(), certificate, key);
            let error = LiveCertificate::open(&files).expect_err(expected).to_string().replace(&prefix, "");
            assert!(error.starts_with(expected), "{error} instead of {expected}");
        }
        let files = write(directory.path(), &one.certificate, &one.key);
        LiveCertificate::open(&files).expect("good files");
        fs::remove_file(&files.key).expect("removed");
        let error = LiveCertificate::open(&files).expect_err("there is no key");
        assert!(error.to_string().ends_with("tls.key cannot be read"), "{error}");
        assert!(error.source().is_some());
    }

    #[test]
    fn reloading_replaces_the_certificate_only_if_the_new_files_are_valid() {
        let directory = tempfile::tempdir().expect("a directory");
        let (one, two) = (make(), make());
        let files = write(directory.path(), &one.certificate, &one.key);
        let live = LiveCertificate::open(&files).expect("good files");
        let served = || live.current.load().cert[0].to_vec();
        assert!(!live.is_changed());

        // The certificate is written before its key.
        write(directory.path(), &two.certificate, &one.key);
        assert!(live.is_changed());
        live.reload().expect_err("the key is the old one");
        assert!(!live.is_changed(), "the error is reported once");
        assert_eq!(served(), one.der);

        fs::remove_file(&files.key).expect("removed");
        assert!(live.is_changed());
        write(directory.path(), &two.certificate, &two.key);
        live.reload().expect("good files");
        assert_eq!(served(), two.der);
    }

    #[test]
    fn validity_is_parsed_from_utc_time_and_generalized_time() {
        let lifetime = Validity::of(&make().der);
        let expected = Validity { start: "20010203000000".into(), end: "20510405000000".into() };
        assert_eq!(lifetime, Some(expected));
        for end in 0..40 {
            assert_eq!(Validity::of(&make().der[..end]), None, "{end} octets are not a certificate");
        }
    }
}
