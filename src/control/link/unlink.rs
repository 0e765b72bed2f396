//! Decides which objects an unlink deletes.

use mcdns_api::site::Role;

use super::{
    Site,
    objects::{Account, Objects},
};
use crate::join::{Planned, Token};

/// Returns all objects that any host may have for a site, in the order of their deletion. The Site comes first.
///
/// The contents of the inbox are listed too, so that the token is revoked before the namespace has terminated.
pub fn removal(system: &str, name: &str) -> Vec<Planned> {
    let (objects, pods) = (Objects { system, name }, Account::default());
    let mut all = vec![objects.site(&Site::default()), objects.secret("", &Token::placeholder())];
    all.extend(objects.inbox(Role::Server, &pods).into_iter().chain(objects.rights(Role::Server, &pods)).rev());
    all
}
