//! The partitions of AWS, as the SDK's endpoint rules list them. Each has its own accounts and its own Route 53.

/// A partition.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Partition {
    /// Its name in ARNs.
    id: &'static str,
    /// The domain of its endpoints.
    pub domain: &'static str,
    /// The region for which requests to a global service are signed.
    pub global_region: &'static str,
}

/// The partitions other than the standard one, by the prefix of their regions.
const OTHERS: [(&str, Partition); 7] = [
    ("cn-", Partition::new("aws-cn", "amazonaws.com.cn", "cn-northwest-1")),
    ("eusc-", Partition::new("aws-eusc", "amazonaws.eu", "eusc-de-east-1")),
    ("us-gov-", Partition::new("aws-us-gov", "amazonaws.com", "us-gov-west-1")),
    ("us-iso-", Partition::new("aws-iso", "c2s.ic.gov", "us-iso-east-1")),
    ("us-isob-", Partition::new("aws-iso-b", "sc2s.sgov.gov", "us-isob-east-1")),
    ("eu-isoe-", Partition::new("aws-iso-e", "cloud.adc-e.uk", "eu-isoe-west-1")),
    ("us-isof-", Partition::new("aws-iso-f", "csp.hci.ic.gov", "us-isof-south-1")),
];

impl Partition {
    /// The commercial regions.
    pub const STANDARD: Self = Self::new("aws", "amazonaws.com", "us-east-1");

    const fn new(id: &'static str, domain: &'static str, global_region: &'static str) -> Self {
        Self { id, domain, global_region }
    }

    /// The partition of a region, or of a name such as `aws-cn-global`. An unknown region is in the standard one.
    pub fn of(region: &str) -> Self {
        let id = region.strip_suffix("-global");
        let found = OTHERS.into_iter().find(|(prefix, one)| region.starts_with(prefix) || id == Some(one.id));
        found.map_or(Self::STANDARD, |(_, partition)| partition)
    }
}
