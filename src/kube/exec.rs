//! Runs a credential plug-in, with the protocol of `client.authentication.k8s.io`.

use std::{
    io::{self, IsTerminal as _},
    process::{Command, Stdio},
    sync::atomic::{AtomicUsize, Ordering},
};

use kube::config::{ExecConfig, ExecInteractiveMode};
use mcdns_model::check::said;
use serde_json::{Value, json};

use crate::{
    credential::{Credential, bearer},
    error::Error,
    identity::Identity,
};

/// The number of plug-ins that are running.
static RUNNING: AtomicUsize = AtomicUsize::new(0);

/// Whether a credential plug-in is running. Redrawing a line of the terminal could then erase its prompt.
pub fn may_be_prompting() -> bool {
    RUNNING.load(Ordering::Relaxed) > 0
}

/// A plug-in with all of its input.
#[derive(PartialEq, Eq)]
pub(crate) struct Invocation {
    program: String,
    arguments: Vec<String>,
    variables: Vec<(String, String)>,
    removed_variables: Vec<String>,
    is_interactive: bool,
    install_hint: Option<String>,
}

impl Invocation {
    pub(crate) fn new(exec: &ExecConfig) -> Result<Self, String> {
        let is_interactive = match exec.interactive_mode {
            Some(ExecInteractiveMode::Never) => false,
            Some(ExecInteractiveMode::Always) => true,
            Some(ExecInteractiveMode::IfAvailable) | None => io::stdin().is_terminal(),
        };
        let mut spec = json!({"interactive": is_interactive});
        if exec.provide_cluster_info {
            spec["cluster"] = json!(exec.cluster);
        }
        let request = json!({"apiVersion": exec.api_version, "kind": "ExecCredential", "spec": spec});
        let entries = exec.env.iter().flatten();
        let mut variables: Vec<_> = entries
            .filter_map(|entry| Some((entry.get("name")?.clone(), entry.get("value").cloned().unwrap_or_default())))
            .collect();
        variables.push(("KUBERNETES_EXEC_INFO".to_owned(), request.to_string()));
        Ok(Self {
            program: exec.command.clone().ok_or("the user's `exec` has no `command`")?,
            arguments: exec.args.clone().unwrap_or_default(),
            variables,
            removed_variables: exec.drop_env.clone().unwrap_or_default(),
            is_interactive,
            install_hint: exec.install_hint.clone(),
        })
    }

    /// Blocks until the plug-in ends. It shares our standard error, where it may print a login URL.
    pub(crate) fn run(&self) -> Result<Credential, Error> {
        let mut command = Command::new(&self.program);
        command.args(&self.arguments).envs(self.variables.iter().cloned());
        for name in &self.removed_variables {
            command.env_remove(name);
        }
        command.stdin(if self.is_interactive { Stdio::inherit() } else { Stdio::null() });
        command.stderr(Stdio::inherit());
        RUNNING.fetch_add(1, Ordering::Relaxed);
        let output = command.output();
        RUNNING.fetch_sub(1, Ordering::Relaxed);
        let output = output.map_err(|error| self.start_error(&error))?;
        let result = if output.status.success() { parse(&output.stdout) } else { Err(output.status.to_string()) };
        result.map_err(|reason| Error::PluginFailed { program: self.program.clone(), reason })
    }

    fn start_error(&self, error: &io::Error) -> Error {
        let reason = match &self.install_hint {
            Some(hint) => format!("{error}; {}", said(hint)),
            None => error.to_string(),
        };
        Error::PluginNotStarted { program: self.program.clone(), kind: error.kind(), reason }
    }
}

/// Parses an `ExecCredential` in JSON or YAML. The parsers' errors are discarded, because they could quote it.
fn parse(output: &[u8]) -> Result<Credential, String> {
    let response = serde_json::from_slice(output).or_else(|_| serde_saphyr::from_slice(output));
    let response: Value = response.map_err(|_| "its output is not an ExecCredential")?;
    let field = |name: &str| response["status"][name].as_str().filter(|text| !text.is_empty());
    let authorization = field("token").map(bearer).transpose()?;
    let pair = field("clientCertificateData").zip(field("clientKeyData"));
    let identity = pair.map(|(chain, key)| Identity::from_pem(chain.as_bytes(), key.as_bytes())).transpose()?;
    if authorization.is_none() && identity.is_none() {
        return Err("its output has neither a token nor a certificate with its key".to_owned());
    }
    let expires = field("expirationTimestamp").map(str::parse::<jiff::Timestamp>).transpose();
    let expires = expires.map_err(|_| "its expirationTimestamp is not in RFC 3339 format")?;
    Ok(Credential { authorization, identity, expires: expires.map(Into::into) })
}
