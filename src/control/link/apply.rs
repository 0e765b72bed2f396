//! Carries out the plan of a link, and checks the result.

use data_encoding::BASE64;
use kube::{
    Api,
    api::{DynamicObject, PostParams},
};
use mcdns_api::site::inbox;
use serde_json::json;

use super::{
    Host, Installation, LinkError, Plan, Site, Step,
    objects::{ACCOUNT, Objects},
};
use crate::join::{Planned, Token, objects::resource, request_token};

/// Carries out a plan. `hosts` and `sites` have the order in which the plan got its installations.
pub async fn apply(hosts: &[Host], sites: &[Installation], plan: &Plan, say: &dyn Fn(String)) -> Result<(), LinkError> {
    // A namespace proves who wrote a report, so nobody else may have created it.
    for (index, step) in &plan.steps {
        match step {
            Step::Apply(object) if object.namespace().is_none() => hosts[*index].check_available(object).await?,
            _ => {}
        }
    }
    for (index, step) in &plan.steps {
        let (host, name) = (&hosts[*index], &sites[*index].name);
        match step {
            Step::Apply(object) => {
                say(format!("{object} in {name}"));
                host.apply(object).await?;
            }
            Step::Delete(object) => {
                host.delete(object).await?;
            }
            Step::Token(at) => {
                let (server, system) = (&hosts[*at], host.namespace.as_str());
                let objects = Objects { system, name: &sites[*at].name };
                let stored = host.get(&objects.secret(name, &Token::placeholder())).await?;
                if !accepts(server, &Objects { system, name }.account(), stored.as_ref()).await? {
                    let token = request_token(&server.client, &inbox(name), ACCOUNT).await;
                    host.apply(&objects.secret(name, &token.map_err(|error| server.in_context(error))?)).await?;
                }
            }
        }
    }
    Ok(())
}

/// Whether a server accepts the token in a Secret as that of a ServiceAccount.
async fn accepts(server: &Host, account: &Planned, secret: Option<&DynamicObject>) -> Result<bool, LinkError> {
    let token = secret.and_then(|secret| BASE64.decode(secret.data["data"]["token"].as_str()?.as_bytes()).ok());
    let Some(token) = token.filter(|token| !token.is_empty()) else { return Ok(false) };
    let kind = resource("authentication.k8s.io/v1", "TokenReview");
    let mut review = DynamicObject::new("", &kind).data(json!({"spec": {"token": String::from_utf8_lossy(&token)}}));
    review.metadata.name = None;
    let reviews = Api::<DynamicObject>::all_with(server.client.clone(), &kind);
    let review = reviews.create(&PostParams::default(), &review).await.map_err(server.failed("review a token"))?;
    // API servers cache authentications, so the token of a deleted account can still pass.
    let (status, uid) = (&review.data["status"], server.get(account).await?.and_then(|found| found.metadata.uid));
    Ok(status["authenticated"] == true && status["user"]["uid"].as_str() == uid.as_deref())
}

/// Describes each report that a server has not accepted yet, with the reasons that both ends give.
pub async fn missing_reports(hosts: &[Host], sites: &[Installation]) -> Result<Vec<String>, LinkError> {
    let objects = futures::future::try_join_all(hosts.iter().map(Host::sites)).await?;
    let mut missing = Vec::new();
    for (server, at_server) in sites.iter().zip(&objects).filter(|(site, _)| site.is_server()) {
        for (author, at_author) in sites.iter().zip(&objects).filter(|(site, _)| site.name != server.name) {
            if at_server.get(&author.name).is_some_and(Site::has_reported) {
                continue;
            }
            let mut parts = vec![format!("{} has no report of {}", server.name, author.name)];
            for (site, kind) in [(at_author.get(&server.name), "Delivered"), (at_server.get(&author.name), "Ready")] {
                let conditions = site.into_iter().flat_map(|site| &site.status.conditions);
                let failed = conditions.filter(|condition| condition.kind == kind && condition.status == "False");
                parts.extend(failed.map(|condition| condition.message.clone()));
            }
            missing.push(parts.join("; "));
        }
    }
    Ok(missing)
}
