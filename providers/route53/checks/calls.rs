//! The API calls for health checks.

use std::collections::BTreeSet;

use aws_sdk_route53::{
    Client,
    operation::delete_health_check::DeleteHealthCheckError,
    types::{HealthCheck, HealthCheckConfig, Tag, TagResourceType},
};
use mcdns_model::collections::CollectBTree as _;

use crate::{
    client::{Account, MAX_PAGES, Need},
    error::ApiError,
    limiter::Urgency,
};

impl Account {
    /// Lists all health checks of the account. A truncated response can go unnoticed, which is safe: the missing checks
    /// are created again, and the next listing finds the duplicates.
    pub(super) async fn health_checks(&self, urgency: Urgency) -> Result<Vec<HealthCheck>, ApiError> {
        let (mut found, mut marker) = (Vec::new(), None);
        for _ in 0..MAX_PAGES {
            let request = |client: Client| client.list_health_checks().set_marker(marker.clone()).send();
            let page = self.call_as(Need::Optional, urgency, request).await?;
            found.extend(page.health_checks);
            if !page.is_truncated {
                return Ok(found);
            }
            if page.next_marker.is_none() || page.next_marker == marker {
                break;
            }
            marker = page.next_marker;
        }
        Err(ApiError::Garbage("a list of health checks does not end".to_owned()))
    }

    /// Creates a check and returns its ID. If the response is lost, the caller must list the checks to learn whether it
    /// was created.
    pub(super) async fn create_health_check(
        &self,
        reference: &str,
        config: &HealthCheckConfig,
    ) -> Result<String, ApiError> {
        let request = |client: Client| {
            client.create_health_check().caller_reference(reference).health_check_config(config.clone()).send()
        };
        let created = self.call(Urgency::Change, 1, request).await?.health_check;
        let id = created.map(|check| check.id).filter(|id| !id.is_empty());
        id.ok_or_else(|| ApiError::Garbage("the new health check has no ID".to_owned()))
    }

    /// Deletes a check, unless it is gone already.
    pub(super) async fn delete_health_check(&self, id: &str) -> Result<(), ApiError> {
        let request = |client: Client| async move {
            match client.delete_health_check().health_check_id(id).send().await {
                Err(error)
                    if !error.as_service_error().is_some_and(DeleteHealthCheckError::is_no_such_health_check) =>
                {
                    Err(error)
                }
                _ => Ok(()),
            }
        };
        self.call_as(Need::Optional, Urgency::Change, request).await
    }

    /// Returns the IDs, out of at most ten, of the checks that have a tag with this key.
    pub(super) async fn health_checks_with_tag(&self, ids: &[String], key: &str) -> Result<BTreeSet<String>, ApiError> {
        let request = |client: Client| {
            let request = client.list_tags_for_resources().resource_type(TagResourceType::Healthcheck);
            request.set_resource_ids(Some(ids.to_vec())).send()
        };
        let sets = self.call_as(Need::Optional, Urgency::Change, request).await?.resource_tag_sets.into_iter();
        let tagged = sets.filter(|set| set.tags().iter().any(|tag| tag.key() == Some(key)));
        Ok(tagged.filter_map(|set| set.resource_id).collect_btree())
    }

    pub(super) async fn tag_health_check(&self, id: &str, tags: &[(&str, &str)]) -> Result<(), ApiError> {
        let request = |client: Client| {
            let tags = tags.iter().map(|(key, value)| Tag::builder().key(*key).value(*value).build());
            let request = client.change_tags_for_resource().resource_type(TagResourceType::Healthcheck);
            request.resource_id(id).set_add_tags(Some(tags.collect())).send()
        };
        self.call_as(Need::Optional, Urgency::Change, request).await.map(drop)
    }
}
