//! Decides when a credential plug-in runs: once for all clients of the process, and again when its credential has
//! expired or is refused. A run may take seconds, open a browser, or ask for a second factor.

use std::{
    sync::{Arc, Mutex, PoisonError},
    time::{Duration, SystemTime},
};

use crate::{credential::Credential, error::Error, exec::Invocation};

/// The minimum time between two runs that refusals cause.
const REFUSAL_PAUSE: Duration = Duration::from_mins(1);
/// How long requests share the error of a failed run.
const FAILURE_PAUSE: Duration = Duration::from_secs(5);

/// A plug-in and its latest results.
pub(crate) struct Plugin {
    invocation: Invocation,
    cache: Mutex<Cache>,
}

impl Plugin {
    /// Returns the one instance for this invocation.
    pub(crate) fn shared(invocation: Invocation) -> Arc<Self> {
        static PLUGINS: Mutex<Vec<Arc<Plugin>>> = Mutex::new(Vec::new());
        let mut plugins = PLUGINS.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(known) = plugins.iter().find(|known| known.invocation == invocation) {
            return Arc::clone(known);
        }
        let plugin = Arc::new(Self { invocation, cache: Mutex::default() });
        plugins.push(Arc::clone(&plugin));
        plugin
    }

    /// Returns the current credential, if possible another than `refused`. Blocks while the plug-in runs.
    pub(crate) fn credential(&self, refused: Option<&Credential>) -> Result<Credential, Error> {
        let mut cache = self.cache.lock().unwrap_or_else(PoisonError::into_inner);
        cache.get(refused, SystemTime::now()).unwrap_or_else(|| cache.insert(self.invocation.run(), SystemTime::now()))
    }
}

#[derive(Default)]
struct Cache {
    credential: Option<Credential>,
    failure: Option<(SystemTime, Error)>,
    /// When the last run ended that was to replace an unexpired credential.
    replaced: Option<SystemTime>,
}

impl Cache {
    /// Returns `None` if the plug-in must run.
    fn get(&self, refused: Option<&Credential>, now: SystemTime) -> Option<Result<Credential, Error>> {
        let is_within = |pause, since| now.duration_since(since).is_ok_and(|elapsed| elapsed < pause);
        if let Some(credential) = self.unexpired(now) {
            let is_refused = refused.is_some_and(|refused| refused.is_equivalent(credential));
            let is_paused = self.replaced.is_some_and(|since| is_within(REFUSAL_PAUSE, since));
            return (!is_refused || is_paused).then(|| Ok(credential.clone()));
        }
        let (since, error) = self.failure.as_ref()?;
        is_within(FAILURE_PAUSE, *since).then(|| Err(error.clone()))
    }

    /// Stores and returns the result of a run. A failure keeps the credential, which other servers may accept.
    fn insert(&mut self, result: Result<Credential, Error>, now: SystemTime) -> Result<Credential, Error> {
        if self.unexpired(now).is_some() {
            self.replaced = Some(now);
        }
        self.failure = result.as_ref().err().map(|error| (now, error.clone()));
        let mut credential = result?;
        // If a new credential has already expired, a clock is wrong. The server then decides.
        if credential.has_expired(now) {
            credential.expires = None;
        }
        self.credential = Some(credential.clone());
        Ok(credential)
    }

    fn unexpired(&self, now: SystemTime) -> Option<&Credential> {
        self.credential.as_ref().filter(|credential| !credential.has_expired(now))
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::credential::bearer;

    fn at(second: u64) -> SystemTime {
        SystemTime::UNIX_EPOCH + Duration::from_secs(second)
    }

    /// Asks for a credential each second for five minutes, and returns the seconds at which the plug-in ran. Without a
    /// `lifetime`, it fails.
    fn runs(lifetime: Option<u64>, is_refused: bool) -> Vec<u64> {
        let mut cache = Cache::default();
        let mut refused = None;
        let mut runs = Vec::new();
        for second in 0..300 {
            let result = cache.get(refused.as_ref(), at(second)).unwrap_or_else(|| {
                runs.push(second);
                let issued = lifetime.map(|lifetime| Credential {
                    authorization: bearer(&second.to_string()).ok(),
                    identity: None,
                    expires: Some(at(second + lifetime)),
                });
                cache.insert(issued.ok_or(Error::Invalid(String::new())), at(second))
            });
            assert_eq!(result.as_ref().is_ok_and(|credential| !credential.has_expired(at(second))), lifetime.is_some());
            if is_refused {
                refused = result.ok();
            }
        }
        runs
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(scale::cases(256)))]

        #[test]
        fn a_credential_is_used_for_its_whole_lifetime(lifetime in 1..120_u64) {
            let expected: Vec<u64> = (0..300).filter(|second| second % lifetime == 0).collect();
            prop_assert_eq!(runs(Some(lifetime), false), expected);
        }

        #[test]
        fn refusals_add_at_most_one_run_a_minute(lifetime in 1..120_u64) {
            prop_assert!(runs(Some(lifetime), true).len() <= runs(Some(lifetime), false).len() + 5);
        }
    }

    #[test]
    fn a_credential_that_arrives_expired_is_used_until_it_is_refused() {
        assert_eq!(runs(Some(0), false), [0]);
        assert_eq!(runs(Some(0), true), [0, 1, 61, 121, 181, 241]);
    }

    #[test]
    fn a_failing_plugin_does_not_run_for_each_request() {
        assert_eq!(runs(None, false)[..3], [0, 5, 10]);
    }
}
