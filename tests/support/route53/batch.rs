//! Parses the change batches sent to the fake Route 53, and refuses what the API's schema does not allow.

use super::{
    alias,
    error::ApiError,
    name::Name,
    places,
    rdata::TYPES,
    record::{AliasTarget, RecordSet, Routing},
    rules,
    xml::{Element, NAMESPACE},
};

/// Maximum records per set ("Quotas").
const MAX_VALUES: usize = 400;
/// The longest set identifier (`ResourceRecordSet`, "`SetIdentifier`").
const MAX_SET_IDENTIFIER: usize = 128;

/// The action of a change.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Action {
    /// Creates a set that must not exist.
    Create,
    /// Deletes a set that must exist with exactly these values.
    Delete,
    /// Creates or replaces a set.
    Upsert,
}

/// One change of a batch.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Change {
    /// The action of a change.
    pub action: Action,
    /// The record set.
    pub set: RecordSet,
}

/// The changes of a request's body.
///
/// # Errors
///
/// If the request is malformed or too large. The zone validates names and values later.
pub(super) fn parse(body: &str) -> Result<Vec<Change>, ApiError> {
    let malformed =
        || ApiError::new(400, "MalformedInput", "ChangeBatch is not valid, expected ChangeResourceRecordSetsRequest");
    let root =
        Element::parse(body).filter(|root| root.name == "ChangeResourceRecordSetsRequest").ok_or_else(malformed)?;
    let batch = root.child("ChangeBatch").ok_or_else(|| missing_element(&root.name, "ChangeBatch"))?;
    let changes = batch.child("Changes").ok_or_else(|| missing_element("ChangeBatch", "Changes"))?;
    if changes.children.is_empty() {
        return Err(missing_element("Changes", "Change"));
    }
    let changes: Vec<Change> = changes
        .children
        .iter()
        .enumerate()
        .map(|(index, change)| parse_change(index, change))
        .collect::<Result<_, _>>()?;
    rules::batch::validate_size(&changes)?;
    Ok(changes)
}

/// The error of Route 53's XML schema validator for a missing element.
fn missing_element(element: &str, expected: &str) -> ApiError {
    ApiError::invalid_input(format!(
        "Invalid XML ; cvc-complex-type.2.4.b: The content of element '{element}' is not complete. \
         One of '{{\"{NAMESPACE}\":{expected}}}' is expected."
    ))
}

fn parse_change(index: usize, change: &Element) -> Result<Change, ApiError> {
    let field = |name: &str| format!("changeBatch.changes.{}.member.{name}", index + 1);
    if change.name != "Change" {
        return Err(missing_element("Changes", "Change"));
    }
    let verb = change.text_of("Action").ok_or_else(|| missing_element("Change", "Action"))?;
    let action = match verb {
        "CREATE" => Action::Create,
        "DELETE" => Action::Delete,
        "UPSERT" => Action::Upsert,
        other => {
            return Err(ApiError::validation(
                other,
                &field("action"),
                "satisfy enum value set: [CREATE, DELETE, UPSERT]",
            ));
        }
    };
    let set = change.child("ResourceRecordSet").ok_or_else(|| missing_element("Change", "ResourceRecordSet"))?;
    let name = set.text_of("Name").ok_or_else(|| missing_element("ResourceRecordSet", "Name"))?;
    let kind = set.text_of("Type").ok_or_else(|| missing_element("ResourceRecordSet", "Type"))?;
    if !TYPES.contains(&kind) {
        let constraint = format!("satisfy enum value set: [{}]", TYPES.join(", "));
        return Err(ApiError::validation(kind, &field("resourceRecordSet.type"), &constraint));
    }
    let set_identifier = set.text_of("SetIdentifier");
    // Rule 9: an identifier has up to 128 characters (cdk-preflight: set-identifier-length).
    if let Some(identifier) = set_identifier.filter(|text| text.is_empty() || text.len() > MAX_SET_IDENTIFIER) {
        let constraint = if identifier.is_empty() {
            "have length greater than or equal to 1".to_owned()
        } else {
            format!("have length less than or equal to {MAX_SET_IDENTIFIER}")
        };
        return Err(ApiError::validation(identifier, &field("resourceRecordSet.setIdentifier"), &constraint));
    }
    let context =
        format!("[Action={verb}, Name={name}, Type={kind}, SetIdentifier={}]", set_identifier.unwrap_or("null"));

    let ttl = set.text_of("TTL").map(|text| {
        text.parse::<i64>()
            .map_err(|_| {
                ApiError::invalid_input(format!(
                    "Invalid XML ; cvc-datatype-valid.1.2.1: '{text}' is not a valid value for 'integer'."
                ))
            })
            .and_then(|ttl| match ttl {
                // RFC 2181 section 8.
                0..=2_147_483_647 => Ok(u32::try_from(ttl).unwrap_or_default()),
                ..0 => Err(ApiError::validation(
                    text,
                    &field("resourceRecordSet.tTL"),
                    "have value greater than or equal to 0",
                )),
                _ => Err(ApiError::validation(
                    text,
                    &field("resourceRecordSet.tTL"),
                    "have value less than or equal to 2147483647",
                )),
            })
    });
    let ttl = ttl.transpose()?;
    let values: Vec<String> = set.child("ResourceRecords").map_or_else(Vec::new, |records| {
        records.children.iter().filter_map(|record| record.text_of("Value")).map(str::to_owned).collect()
    });
    let alias = set.child("AliasTarget").map(parse_alias).transpose()?;
    // Rule 5: a set has either an alias, or a TTL and up to 400 values (cdk-preflight: resourcerecords-max-400).
    let found = match (&alias, ttl, values.is_empty()) {
        (Some(_), None, true) | (None, Some(_), false) => None,
        (Some(_), _, _) => Some("more than one"),
        (None, _, _) => Some("none"),
    };
    if let Some(found) = found {
        return Err(ApiError::invalid_input(format!(
            "Invalid request: Expected exactly one of [AliasTarget, all of [TTL, and ResourceRecords], or \
             TrafficPolicyInstanceId], but found {found} in Change with {context}"
        )));
    }
    if values.len() > MAX_VALUES {
        return Err(ApiError::invalid_batch(&[format!("Cannot have more than {MAX_VALUES} records in a RRSet.")]));
    }
    let routing = parse_routing(set, &field("resourceRecordSet"), &context)?;
    match (&routing, set_identifier) {
        // Rule 9: a routing policy needs an identifier (cdk-preflight: set-identifier-pairing).
        (Some(_), None) => {
            return Err(ApiError::invalid_input(format!(
                "Invalid request: Missing field 'SetIdentifier' in Change with {context}"
            )));
        }
        // Rule 17: a multivalue set is no alias (cdk-preflight: multivalue-alias).
        (Some(Routing::MultiValue), Some(_)) if alias.is_some() => {
            return Err(ApiError::invalid_input(format!(
                "Invalid request: Unexpected field 'AliasTarget' beside 'MultiValueAnswer' in Change with {context}"
            )));
        }
        _ => {}
    }
    let set = RecordSet {
        // An invalid name is reported later, as `InvalidChangeBatch`.
        name: Name::parse(name).map_or_else(|_| name.to_owned(), |name| name.escaped()),
        kind: kind.to_owned(),
        set_identifier: set_identifier.map(str::to_owned),
        routing,
        ttl,
        values,
        alias,
        health_check: set.text_of("HealthCheckId").map(str::to_owned),
    };
    Ok(Change { action, set })
}

fn parse_alias(target: &Element) -> Result<AliasTarget, ApiError> {
    // Route 53 accepts the elements in any order: the Go SDK sorts them by name, and the Rust SDK does not.
    let known = ["HostedZoneId", "DNSName", "EvaluateTargetHealth"];
    let missing: Vec<&str> = known.into_iter().filter(|name| target.child(name).is_none()).collect();
    if let Some(child) = target.children.iter().find(|child| !known.contains(&&*child.name)) {
        return Err(ApiError::invalid_input(format!(
            "Invalid XML ; cvc-complex-type.2.4.a: Invalid content was found starting with element '{}'. \
             One of '{{\"{NAMESPACE}\":{}}}' is expected.",
            child.name,
            missing.first().unwrap_or(&known[0]),
        )));
    }
    if let Some(missing) = missing.first() {
        return Err(missing_element("AliasTarget", missing));
    }
    let text = |name| target.text_of(name).unwrap_or_default();
    let zone_id = text("HostedZoneId").trim_start_matches("/hostedzone/").to_owned();
    let evaluate_target_health = text("EvaluateTargetHealth") == "true";
    let name = Name::parse(text("DNSName")).map_err(|problem| ApiError::invalid_batch(&[problem]))?.escaped();
    // Rule 27: a CloudFront alias cannot evaluate target health (API reference, `AliasTarget`).
    if evaluate_target_health && alias::is_cloudfront(&zone_id) {
        return Err(ApiError::invalid_batch(&[format!(
            "EvaluateTargetHealth is not supported for an alias that targets {name} in zone {zone_id}"
        )]));
    }
    Ok(AliasTarget { zone_id, name, evaluate_target_health })
}

fn parse_routing(set: &Element, field: &str, context: &str) -> Result<Option<Routing>, ApiError> {
    let mut found = Vec::new();
    if let Some(text) = set.text_of("Weight") {
        let refuse = |constraint: &str| ApiError::validation(text, &format!("{field}.weight"), constraint);
        // Rule 12: a weight is 0 to 255 (cdk-preflight: weight-range).
        found.push(Routing::Weight(match text.parse::<i64>() {
            Ok(weight @ 0..=255) => u8::try_from(weight).unwrap_or_default(),
            Ok(256..) => return Err(refuse("have value less than or equal to 255")),
            _ => return Err(refuse("have value greater than or equal to 0")),
        }));
    }
    if let Some(region) = set.text_of("Region") {
        // Rule 14: a latency region exists (cdk-preflight: latency-region-enum).
        if places::region_position(region).is_none() {
            return Err(ApiError::validation(
                region,
                &format!("{field}.region"),
                "satisfy enum value set: [us-east-1, …]",
            ));
        }
        found.push(Routing::Region(region.to_owned()));
    }
    if let Some(location) = set.child("GeoLocation") {
        let part = |name| location.text_of(name).map(str::to_owned);
        let (continent, country, subdivision) = (part("ContinentCode"), part("CountryCode"), part("SubdivisionCode"));
        // Rule 19: a location is one continent or one country (cdk-preflight: geolocation-exclusive).
        if !matches!((&continent, &country, &subdivision), (Some(_), None, None) | (None, Some(_), _)) {
            return Err(ApiError::invalid_input(format!(
                "Invalid request: Invalid GeoLocation in Change with {context}"
            )));
        }
        found.push(Routing::GeoLocation { continent, country, subdivision });
    }
    if let Some(role) = set.text_of("Failover") {
        if !["PRIMARY", "SECONDARY"].contains(&role) {
            let constraint = "satisfy enum value set: [PRIMARY, SECONDARY]";
            return Err(ApiError::validation(role, &format!("{field}.failover"), constraint));
        }
        found.push(Routing::Failover(role.to_owned()));
    }
    if set.text_of("MultiValueAnswer") == Some("true") {
        found.push(Routing::MultiValue);
    }
    if let Some(location) = set.child("GeoProximityLocation") {
        found.push(parse_geoproximity(location, &format!("{field}.geoProximityLocation"), context)?);
    }
    if let Some(config) = set.child("CidrRoutingConfig") {
        let part = |name| config.text_of(name).unwrap_or_default().to_owned();
        found.push(Routing::Cidr { collection: part("CollectionId"), location: part("LocationName") });
    }
    // Rule 9: an identifier comes with exactly one routing policy (cdk-preflight: set-identifier-pairing).
    let quantity = match (found.len(), set.child("SetIdentifier")) {
        (0, Some(_)) => "none",
        (2.., _) => "more than one",
        _ => return Ok(found.pop()),
    };
    Err(ApiError::invalid_input(format!(
        "Invalid request: Expected exactly one of [Weight, Region, Failover, GeoLocation, MultiValueAnswer, \
         GeoProximityLocation, or CidrRoutingConfig], but found {quantity} in Change with {context}"
    )))
}

fn parse_geoproximity(location: &Element, field: &str, context: &str) -> Result<Routing, ApiError> {
    // Rule 20: the bias is within 99 (cdk-preflight: geoproximity-bias-range).
    let bias = location.text_of("Bias").unwrap_or("0");
    let bias = bias
        .parse::<i8>()
        .ok()
        .filter(|bias| (-99..=99).contains(bias))
        .ok_or_else(|| ApiError::validation(bias, &format!("{field}.bias"), "have value between -99 and 99"))?;
    let region = location.text_of("AWSRegion").map(str::to_owned);
    let local_zone_group = location.text_of("LocalZoneGroup").map(str::to_owned);
    let coordinates = match location.child("Coordinates") {
        Some(point) => {
            Some((parse_degrees(point, "Latitude", 2, field)?, parse_degrees(point, "Longitude", 3, field)?))
        }
        None => None,
    };
    // Rule 20: a set has exactly one place (cdk-preflight: geoproximity-exclusive).
    let quantity = match (&region, &local_zone_group, &coordinates) {
        (Some(_), None, None) | (None, Some(_), None) | (None, None, Some(_)) => {
            return Ok(Routing::GeoProximity { region, local_zone_group, coordinates, bias });
        }
        (None, None, None) => "none",
        _ => "more than one",
    };
    Err(ApiError::invalid_input(format!(
        "Invalid request: Expected exactly one of [AWSRegion, LocalZoneGroup, or Coordinates], but found {quantity} in \
         Change with {context}"
    )))
}

/// Rule 20: a coordinate has at most two decimals (API reference, `Coordinates`).
fn parse_degrees(point: &Element, name: &str, max_digits: usize, field: &str) -> Result<String, ApiError> {
    let text = point.text_of(name).ok_or_else(|| missing_element("Coordinates", name))?;
    let unsigned = text.strip_prefix(['-', '+']).unwrap_or(text);
    let (whole, decimals) = unsigned.split_once('.').unwrap_or((unsigned, ""));
    let has_only_digits = whole.bytes().chain(decimals.bytes()).all(|octet| octet.is_ascii_digit());
    if has_only_digits && (1..=max_digits).contains(&whole.len()) && decimals.len() <= 2 {
        return Ok(text.to_owned());
    }
    let constraint = format!(r"satisfy regular expression pattern: [-+]?[0-9]{{1,{max_digits}}}(\.[0-9]{{0,2}})?");
    Err(ApiError::validation(text, &format!("{field}.coordinates.{}", name.to_lowercase()), &constraint))
}
