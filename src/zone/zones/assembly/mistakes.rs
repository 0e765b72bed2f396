//! Recognises targets that are valid names but almost certainly not what their author meant.

use std::net::IpAddr;

use mcdns_dns::{OwnerName, RecordType};
use mcdns_model::check::mistakes::Mistake;

/// Explains a target without records that is an IP address. The message continues "… points to TARGET, ".
pub(super) fn address_as_target(record_type: RecordType, target: &OwnerName, apex: &OwnerName) -> Option<Mistake> {
    let relative = without_apex(target, apex);
    let written = relative.as_ref().unwrap_or(target).to_string();
    // In a reverse zone, relative names consist of numbers (RFC 2317).
    if apex.labels().last() == Some(b"arpa") && relative.is_some() {
        return None;
    }
    let address: IpAddr = written.parse().ok()?;
    let address_type = if address.is_ipv4() { RecordType::A } else { RecordType::AAAA };
    let help = if record_type == RecordType::CNAME {
        format!("write `{address_type} {address}` instead of the CNAME")
    } else {
        format!("point to a host name, and give that name the record `{address_type} {address}`")
    };
    Some(Mistake::new(format!("but {address} is an IP address, not a name"), help))
}

/// Explains a target without records that was written with several labels and no final dot.
pub(super) fn missing_dot(target: &OwnerName, apex: &OwnerName) -> Option<Mistake> {
    let relative = without_apex(target, apex).filter(|_| !apex.is_root())?;
    let help = format!("did you mean `{relative}.`? If not, write `{target}.`");
    Some(Mistake::new("which looks as if a final dot is missing", help))
}

fn without_apex(name: &OwnerName, apex: &OwnerName) -> Option<OwnerName> {
    OwnerName::root().prepend_wire(name.strip_suffix(apex)?).ok()
}
