//! The DNS providers that an entry of `publish.to` can name.

mcdns_model::named_enum! {
    /// A provider. Match it without a wildcard, so that the compiler lists every place that a new one needs.
    #[derive(Debug, Clone, Copy, PartialEq, Eq)]
    pub enum Provider {
        /// etcd, for CoreDNS.
        Etcd = "etcd",
        /// Amazon Route 53.
        Route53 = "route53",
        /// A name server that accepts dynamic updates.
        Rfc2136 = "rfc2136",
        /// A webhook of external-dns.
        Webhook = "webhook",
        /// A store in the process.
        Memory = "memory",
    }
    /// All providers, in the order in which messages list them.
    pub const ALL;
    /// The key of its section.
    pub const fn as_str;
}

impl Provider {
    pub(crate) fn can_delegate(self) -> bool {
        match self {
            Self::Route53 | Self::Rfc2136 => true,
            Self::Etcd | Self::Webhook | Self::Memory => false,
        }
    }
}
