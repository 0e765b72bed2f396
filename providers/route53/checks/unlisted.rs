//! Keeps the managed health checks of published sets while the checks cannot be listed.
//!
//! A server that has never listed the checks does not know their settings, but each published set has the ID of its own.
//! Removing those IDs would take away Route 53's own failover, just when its API is failing.

use mcdns_plan::{CurrentName, Group, RecordSet};
use mcdns_publish::RoutedName;

use super::{MANAGED_CHECK, UNLISTED};
use crate::{geolocation::Located, translate::Translator};

impl Translator<'_> {
    /// Translates the policy of a name. While checks cannot be listed, targets keep their published check IDs.
    pub(crate) fn policy_sets(&self, name: &RoutedName, existing: Option<&CurrentName>) -> Located {
        self.with_published_checks(name, existing).unwrap_or_else(|| self.located(name, existing))
    }

    /// Returns `None` if the checks are listed, or if a target needs a check that it does not have yet.
    fn with_published_checks(&self, name: &RoutedName, existing: Option<&CurrentName>) -> Option<Located> {
        let checks = self.checks.filter(|checks| checks.list_error.is_some())?;
        let published = &existing?.group;
        let mut located = Translator { checks: None, ..*self }.located(name, existing);
        for set in located.sets.iter_mut().flatten() {
            let description = set.properties.get(MANAGED_CHECK);
            if description.is_some_and(|description| !checks.ids.contains_key(description)) {
                let unlisted = unlisted_check(published, set)?.clone();
                set.properties.insert(MANAGED_CHECK.to_owned(), unlisted);
            }
        }
        Some(located)
    }
}

/// The description of the unlisted check with which the target of `set` is published.
fn unlisted_check<'a>(published: &'a Group, set: &RecordSet) -> Option<&'a String> {
    let of_target = published.sets().iter().filter(|other| other.content == set.content);
    of_target.filter_map(|other| other.properties.get(MANAGED_CHECK)).find(|check| check.starts_with(UNLISTED))
}
