//! The zone of the MCS API, beside CoreDNS.
