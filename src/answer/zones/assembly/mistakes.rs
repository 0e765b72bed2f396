//! Recognises targets that are valid names but almost certainly not what their author meant.

use std::net::IpAddr;

use mcdns_dns::{OwnerName, RecordType};
use mcdns_model::check::mistakes::Mistake;

/// Top-level domains that are unlikely as a label inside a zone.
const TOP_LEVEL: [&[u8]; 7] = [b"com", b"net", b"org", b"edu", b"gov", b"io", b"arpa"];

/// Explains a target that has no records in the zone at `apex`. The message continues "… points to TARGET, ".
pub(super) fn in_target(record_type: RecordType, target: &OwnerName, apex: &OwnerName) -> Option<Mistake> {
    let relative = target.strip_suffix(apex).and_then(|labels| OwnerName::root().prepend_wire(labels).ok());
    let is_reverse = apex.labels().last() == Some(b"arpa");
    let written = relative.as_ref().unwrap_or(target).to_string();
    // In a reverse zone, relative names consist of numbers (RFC 2317).
    if let Ok(address) = written.parse::<IpAddr>()
        && !(is_reverse && relative.is_some())
    {
        let address_type = if address.is_ipv4() { RecordType::A } else { RecordType::AAAA };
        let help = if record_type == RecordType::CNAME {
            format!("write `{address_type} {address}` instead of the CNAME")
        } else {
            format!("point to a host name, and give that name the record `{address_type} {address}`")
        };
        return Some(Mistake::new(format!("but {address} is an IP address, not a name"), help));
    }
    let relative = relative.filter(|relative| relative.label_count() > 1 && !apex.is_root())?;
    let lacks_dot = relative.is_at_or_below(apex)
        || relative.labels().last().is_some_and(|label| TOP_LEVEL.contains(&label))
        || is_reverse && record_type == RecordType::PTR;
    lacks_dot.then(|| Mistake::new("which looks as if a final dot is missing", format!("did you mean `{relative}.`?")))
}
