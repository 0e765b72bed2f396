//! mcdns beside the real CoreDNS and external-dns.

mod corefiles;
mod external_dns;
mod publish;
mod skydns;
