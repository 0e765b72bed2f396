//! Finds out until when the stored certificate authorities of a member can verify its API server.

use mcdns_crds::token::Validity;
use x509_cert::{Certificate, der::Decode as _};

/// Returns the validity of the certificate that expires last, because a bundle has the old and the new authority during
/// a rotation. Returns `None` if any certificate cannot be parsed.
pub(in crate::kubernetes) fn validity_of_bundle(certificates: &[Vec<u8>]) -> Option<Validity> {
    let all: Option<Vec<Validity>> = certificates.iter().map(|der| validity_of(der)).collect();
    all?.into_iter().max_by_key(|validity| validity.expires)
}

fn validity_of(der: &[u8]) -> Option<Validity> {
    let certificate = Certificate::from_der(der).ok()?;
    let validity = certificate.tbs_certificate().validity();
    let start = validity.not_before.to_unix_duration().as_secs().cast_signed();
    let end = validity.not_after.to_unix_duration().as_secs().cast_signed();
    Some(Validity { expires: jiff::Timestamp::from_second(end).ok()?, lifetime: end - start })
}
