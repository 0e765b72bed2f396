//! Route 53's resource record sets, and their XML form.

use super::{name::Name, xml::Writer};

/// A record set as Route 53 keeps it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RecordSet {
    /// In lower case, with octal codes and the final dot: `\052.example.com.`
    pub name: String,
    /// The type, as in `AAAA`.
    pub kind: String,
    /// Distinguishes sets with the same name and type.
    pub set_identifier: Option<String>,
    /// None for the simple policy.
    pub routing: Option<Routing>,
    /// In seconds; none for an alias.
    pub ttl: Option<u32>,
    /// The text of each record; none for an alias.
    pub values: Vec<String>,
    /// The alias target, which replaces the values.
    pub alias: Option<AliasTarget>,
    /// The ID of the associated health check.
    pub health_check: Option<String>,
}

/// The target of an alias record.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AliasTarget {
    /// The hosted zone of the target: that of an AWS service, or the record's own zone.
    pub zone_id: String,
    /// In lower case, with the final dot.
    pub name: String,
    /// Whether the record inherits the health of its target.
    pub evaluate_target_health: bool,
}

/// A routing policy.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Routing {
    /// Weighted routing, with a weight from 0 to 255.
    Weight(u8),
    /// Latency routing, with a region such as `eu-central-1`.
    Region(String),
    /// `PRIMARY` or `SECONDARY`.
    Failover(String),
    /// Several healthy values at once.
    MultiValue,
    /// Routing by the client's location.
    GeoLocation {
        /// For example `EU`.
        continent: Option<String>,
        /// For example `DE`, or `*` for the default.
        country: Option<String>,
        /// For example `CA` of `US`.
        subdivision: Option<String>,
    },
    /// Routing by the distance to the client.
    GeoProximity {
        /// For example `eu-central-1`.
        region: Option<String>,
        /// For example `us-west-2-lax-1`.
        local_zone_group: Option<String>,
        /// Latitude and longitude.
        coordinates: Option<(String, String)>,
        /// -99 to 99.
        bias: i8,
    },
    /// Routing by the client's CIDR block.
    Cidr {
        /// The collection's UUID.
        collection: String,
        /// Its location.
        location: String,
    },
}

impl RecordSet {
    /// A simple set.
    ///
    /// # Panics
    ///
    /// If the name is invalid.
    pub fn new(name: &str, kind: &str, ttl: u32, values: &[&str]) -> Self {
        Self {
            name: Name::parse(name).expect("a valid name").escaped(),
            kind: kind.to_owned(),
            set_identifier: None,
            routing: None,
            ttl: Some(ttl),
            values: values.iter().map(|&value| value.to_owned()).collect(),
            alias: None,
            health_check: None,
        }
    }

    /// An alias.
    ///
    /// # Panics
    ///
    /// If a name is invalid.
    pub fn alias(name: &str, kind: &str, zone_id: &str, target: &str) -> Self {
        let target = Name::parse(target).expect("a valid name").escaped();
        let alias = AliasTarget { zone_id: zone_id.to_owned(), name: target, evaluate_target_health: false };
        Self { ttl: None, alias: Some(alias), ..Self::new(name, kind, 0, &[]) }
    }

    /// Adds a set identifier and a routing policy.
    #[must_use]
    pub fn routed(self, set_identifier: &str, routing: Routing) -> Self {
        Self { set_identifier: Some(set_identifier.to_owned()), routing: Some(routing), ..self }
    }

    pub(super) fn write(&self, writer: &mut Writer) {
        writer.element("ResourceRecordSet", |set| {
            set.leaf("Name", &self.name);
            set.leaf("Type", &self.kind);
            set.optional("SetIdentifier", self.set_identifier.as_deref());
            if let Some(routing) = &self.routing {
                routing.write(set);
            }
            set.optional("TTL", self.ttl.map(|ttl| ttl.to_string()).as_deref());
            if !self.values.is_empty() {
                set.element("ResourceRecords", |records| {
                    for value in &self.values {
                        records.element("ResourceRecord", |record| record.leaf("Value", value));
                    }
                });
            }
            if let Some(alias) = &self.alias {
                set.element("AliasTarget", |target| {
                    target.leaf("HostedZoneId", &alias.zone_id);
                    target.leaf("DNSName", &alias.name);
                    target.leaf("EvaluateTargetHealth", if alias.evaluate_target_health { "true" } else { "false" });
                });
            }
            set.optional("HealthCheckId", self.health_check.as_deref());
        });
    }
}

impl Routing {
    /// True for the same policy, whatever its parameters.
    pub(super) fn same_policy(&self, other: &Self) -> bool {
        std::mem::discriminant(self) == std::mem::discriminant(other)
    }

    fn write(&self, set: &mut Writer) {
        match self {
            Self::Weight(weight) => set.leaf("Weight", &weight.to_string()),
            Self::Region(region) => set.leaf("Region", region),
            Self::Failover(role) => set.leaf("Failover", role),
            Self::MultiValue => set.leaf("MultiValueAnswer", "true"),
            Self::GeoLocation { continent, country, subdivision } => set.element("GeoLocation", |element| {
                element.optional("ContinentCode", continent.as_deref());
                element.optional("CountryCode", country.as_deref());
                element.optional("SubdivisionCode", subdivision.as_deref());
            }),
            Self::GeoProximity { region, local_zone_group, coordinates, bias } => {
                set.element("GeoProximityLocation", |element| {
                    element.optional("AWSRegion", region.as_deref());
                    element.optional("LocalZoneGroup", local_zone_group.as_deref());
                    if let Some((latitude, longitude)) = coordinates {
                        element.element("Coordinates", |point| {
                            point.leaf("Latitude", latitude);
                            point.leaf("Longitude", longitude);
                        });
                    }
                    element.leaf("Bias", &bias.to_string());
                });
            }
            Self::Cidr { collection, location } => set.element("CidrRoutingConfig", |config| {
                config.leaf("CollectionId", collection);
                config.leaf("LocationName", location);
            }),
        }
    }
}
