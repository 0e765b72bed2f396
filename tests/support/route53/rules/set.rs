//! The rules for one set, regardless of the other sets in its zone.

use std::collections::BTreeSet;

use crate::route53::{
    alias,
    batch::{Action, Change},
    name::Name,
    places::{self, Position},
    rdata,
    record::{RecordSet, Routing},
    zone::Zone,
};

/// Returns the problems of a change. A DELETE needs only a valid name.
pub(in crate::route53) fn validate(zone: &Zone, change: &Change) -> Vec<String> {
    let set = &change.set;
    let name = match Name::parse(&set.name) {
        Ok(name) => name,
        Err(problem) => return vec![problem],
    };
    let mut problems = Vec::new();
    // Rule 4: a name lies in the zone (API reference, `ResourceRecordSet`).
    if !name.is_at_or_below(&zone.apex) {
        problems.push(format!("RRSet with DNS name {} is not permitted in zone {}", set.name, zone.apex.escaped()));
    }
    if change.action == Action::Delete {
        return problems;
    }
    // Rule 7: a CNAME is not at the apex (cdk-preflight: apex-cname).
    if set.kind == "CNAME" && name == zone.apex {
        let apex = &set.name;
        problems.push(format!("RRSet of type CNAME with DNS name {apex} is not permitted at apex in zone {apex}"));
    }
    // Rule 11: an NS set is no wildcard (cdk-preflight: record-name-wildcard-ns).
    if set.kind == "NS" && set.name.starts_with("\\052.") {
        problems.push(format!("RRSet of type NS with DNS name {} is not permitted as a wildcard", set.name));
    }
    // Rule 28: a private zone has no CloudFront alias (API reference, `AliasTarget`).
    if let Some(alias) = set.alias.as_ref().filter(|alias| zone.private && alias::is_cloudfront(&alias.zone_id)) {
        problems.push(format!("An alias that targets {} is not permitted in a private hosted zone", alias.name));
    }
    problems.extend(validate_values(set));
    problems.extend(validate_routing(zone, set));
    problems
}

fn validate_values(set: &RecordSet) -> Vec<String> {
    let mut problems = Vec::new();
    // Rule 7: a CNAME has one value (API reference, `ResourceRecord`).
    if set.kind == "CNAME" && set.values.len() > 1 {
        problems.push(format!("RRSet of type CNAME with DNS name {} must have exactly one resource record", set.name));
    }
    let mut seen = BTreeSet::new();
    for value in &set.values {
        match rdata::canonical(&set.kind, value) {
            Err(problem) => problems.push(problem),
            // Rule 5: the values are distinct.
            Ok(value) if seen.contains(&value) => problems.push(format!("Duplicate Resource Record: '{value}'")),
            Ok(value) => drop(seen.insert(value)),
        }
    }
    problems
}

fn validate_routing(zone: &Zone, set: &RecordSet) -> Option<String> {
    let RecordSet { name, kind, .. } = set;
    let (Some(routing), Some(identifier)) = (&set.routing, &set.set_identifier) else {
        // Rule 23: a set with a health check needs a routing policy, in any zone (cdk-preflight:
        // private-zone-health-check-policy).
        let problem = "DNS name must have alternate ResourceRecordSet responses configured via a routing policy (e.g., \
                       Weight, Region, etc.) if a health check is attached. No changes made.";
        return set.health_check.is_some().then(|| problem.to_owned());
    };
    let subject = format!("RRSet with DNS name {name}, type {kind}, SetIdentifier {identifier}");
    // Rule 11: NS and SOA sets are not routed, and a CNAME is not multivalue (cdk-preflight:
    // record-type-routing-policy).
    if matches!((kind.as_str(), routing), ("NS" | "SOA", _) | ("CNAME", Routing::MultiValue)) {
        return Some(format!("{subject} cannot be created because this type of RRSet is not supported."));
    }
    match routing {
        Routing::Failover(role) if role == "PRIMARY" && set.health_check.is_none() => match &set.alias {
            // Rule 15: a PRIMARY with values needs a health check (cdk-preflight: failover-requires-health-check).
            None => Some(
                "A non-alias primary ResourceRecordSet must have an associated health check. No changes made."
                    .to_owned(),
            ),
            // Rule 16: a PRIMARY alias needs a health check, or must evaluate target health (cdk-preflight:
            // failover-alias-evaluate-target-health).
            Some(alias) if !alias.evaluate_target_health => Some(format!(
                "{subject} cannot be a primary without EvaluateTargetHealth set to true or an associated health check as \
                 a secondary would never be returned."
            )),
            Some(_) => None,
        },
        // Rule 18: a multivalue set has one value (AWS's article multivalue-versus-simple-policies).
        Routing::MultiValue if set.values.len() > 1 => {
            Some(format!("{subject} cannot be created because a multivalue answer RRSet must have exactly one value."))
        }
        // Rule 22: an IP-based set needs a public zone (cdk-preflight: cidr-private-zone).
        Routing::Cidr { .. } if zone.private => {
            Some(format!("{subject} cannot be created because CIDR RRSet is not supported with private hosted zone."))
        }
        _ => validate_place(routing),
    }
}

/// Checks that Route 53 knows the place of a geolocation or geoproximity set.
fn validate_place(routing: &Routing) -> Option<String> {
    let no_location = |place: String| Some(format!("Cannot find location: '{place}'. No changes made."));
    let no_proximity = |place: String| Some(format!("Cannot find GeoProximityLocation with {place}. No changes made."));
    match routing {
        // Rule 19: the continent is known (cdk-preflight: geolocation-continent-code-enum).
        Routing::GeoLocation { continent: Some(code), .. } if places::continent_name(code).is_none() => {
            no_location(format!("continent = {code}"))
        }
        // Rule 19: only US and UA have subdivisions (cdk-preflight: geolocation-subdivision-requires-us).
        Routing::GeoLocation { country: Some(country), subdivision: Some(code), .. }
            if !places::has_subdivision(country, code) =>
        {
            no_location(format!("country = {country} subdivision = {code}"))
        }
        // Rule 19: the country is known (cdk-preflight: geolocation-country-code-iso).
        Routing::GeoLocation { country: Some(code), .. } if code != "*" && places::continent_of(code).is_none() => {
            no_location(format!("country = {code}"))
        }
        // Rule 20: the region exists (cdk-preflight: geoproximity-awsregion-value).
        Routing::GeoProximity { region: Some(region), .. } if places::region_position(region).is_none() => {
            no_proximity(format!("AWSRegion {region}"))
        }
        // Rule 20: the Local Zone group belongs to a region (cdk-preflight: geoproximity-localzonegroup-format).
        Routing::GeoProximity { local_zone_group: Some(group), .. } if places::local_zone_position(group).is_none() => {
            no_proximity(format!("LocalZoneGroup {group}"))
        }
        // Rule 20: the coordinates are in range (cdk-preflight: coordinates-latitude-range,
        // coordinates-longitude-range).
        Routing::GeoProximity { coordinates: Some(point), .. } if Position::parse(point).is_none() => {
            no_proximity(format!("Coordinates {},{}", point.0, point.1))
        }
        _ => None,
    }
}
