//! Finds the problems that `mcdns run` would report at start-up, apart from those in objects and master files.
//!
//! Nothing here opens a socket, writes a file or runs a credential plug-in, so it is safe beside a running server.

use std::{collections::BTreeSet, io, path::Path};

use anyhow::{Context, Error, Result, anyhow};
use mcdns_admin::Access;
use mcdns_daemon::{has_default_host, uses_kubernetes};
use mcdns_model::{
    check::{Finding, FindingCode, Severity},
    collections::CollectBTree as _,
};
use mcdns_probe::Prober;
use mcdns_serve::{CertificateFiles, PrivilegeError, Service, find_account};
use mcdns_sources::{
    hosts::HostsFile, inputs::SkyDnsSource, kubernetes::kubeconfig, master_file::ensure_readable, read_geoip,
};
use mcdns_zone::clients::GeoTable;

use super::single_thread_runtime;
use crate::{
    output::{error_helps, error_message},
    settings::Settings,
};

const STATE_DIR_HELP: &str = "set stateDir; if the server gets --state-dir, give this command MCDNS_STATE_DIR";

/// The result of checking the settings.
pub(super) struct Preflight {
    pub(super) findings: Vec<Finding>,
    /// The geolocation database, if the settings name a usable one.
    pub(super) geoip: Option<GeoTable>,
}

/// Checks the settings and the files that they name.
pub(super) fn check(settings: &Settings) -> Preflight {
    let mut findings =
        [settings.warnings.clone(), certificates(settings), unreadable_files(settings), user_and_state_dir(settings)]
            .concat();
    match uses_kubernetes(settings, has_default_host()) {
        Ok(true) => findings.extend(kubeconfigs(settings)),
        Ok(false) if settings.state_dir.value.is_none() => findings.extend(missing_storage(settings)),
        Ok(false) => {}
        Err(error) => findings.push(settings.kubernetes.enabled.origin.place(error_finding(&error))),
    }
    findings.extend(Access::new(&settings.admin_access).err().map(|why| error_finding(&anyhow!(why))));
    findings.extend(Prober::check_files(settings).err().map(|error| error_finding(&error.into())));
    findings.extend(skydns(settings).err().map(|error| error_finding(&error).field("sources.skydns")));

    let mut findings: Vec<Finding> = findings.into_iter().collect();
    let geoip =
        settings.clients.geoip_database.value.as_deref().map(read_geoip).transpose().unwrap_or_else(|finding| {
            findings.push(*finding);
            None
        });
    // A directory is loaded together with its hosts file.
    if let (Some(file), None) = (&settings.hosts.value, &settings.directory.value) {
        match HostsFile::new(file).load().with_context(|| format!("the hosts file {} cannot be read", file.display())) {
            Ok(batch) => findings.extend(batch.findings),
            Err(error) => findings.push(settings.hosts.origin.place(error_finding(&error))),
        }
    }
    Preflight { findings, geoip }
}

/// Converts an error with which `run` would exit.
fn error_finding(error: &Error) -> Finding {
    let mut helps = error_helps(error).into_iter();
    let mut help = helps.next().unwrap_or_else(|| "correct the setting, or the file that it names".into());
    helps.for_each(|more| help.push_clause(more));
    Finding::new(FindingCode::RefusedSetting, error_message(error)).help(help)
}

fn warning(message: impl Into<String>) -> Finding {
    Finding { severity: Severity::Warning, ..Finding::new(FindingCode::RefusedSetting, message) }
}

/// Findings for certificates that the listeners of the settings could not use.
fn certificates(settings: &Settings) -> Vec<Finding> {
    let encrypted = settings.listen.value.iter().filter_map(|listener| match &listener.service {
        Service::Plain => None,
        Service::Tls(files) | Service::Quic(files) | Service::Https { certificate: files, .. } => Some(files),
    });
    let refused = encrypted.filter_map(|files| Some((files, anyhow::Error::from(files.check().err()?))));
    let finding = |(files, error): (&CertificateFiles, anyhow::Error)| {
        let finding = Finding::new(FindingCode::RefusedSetting, format!("{error:#}"));
        finding.at(&files.certificate.display().to_string().into(), 0, 0)
    };
    let mut findings: Vec<Finding> = refused.map(finding).collect();
    findings.dedup();
    findings
}

/// Reports the password, certificate and key files of the SkyDNS, Nacos and tracing clients that cannot be read.
fn unreadable_files(settings: &Settings) -> Vec<Finding> {
    let skydns = &settings.skydns;
    let files = [
        ("sources.skydns.passwordFile", &skydns.password_file),
        ("sources.skydns.ca", &skydns.ca),
        ("sources.skydns.certificate", &skydns.certificate),
        ("sources.skydns.key", &skydns.key),
    ];
    let files = files.into_iter().filter(|_| !skydns.endpoints.value.is_empty());
    let files = files.chain(settings.tracing.endpoint.value.as_ref().map(|_| ("tracing.ca", &settings.tracing.ca)));
    let unreadable = |file: &Path| {
        let opened = if file.is_dir() { Err(io::ErrorKind::IsADirectory.into()) } else { ensure_readable(file) };
        Some(error_finding(&opened.with_context(|| format!("{} cannot be read", file.display())).err()?))
    };
    let of_nacos = settings.discovery.nacos.iter().enumerate().filter_map(|(index, entry)| {
        Some(unreadable(&entry.user.as_ref()?.1)?.field(format!("sources.nacos[{index}].passwordFile")))
    });
    let others =
        files.filter_map(|(field, file)| Some(file.origin.place(unreadable(file.value.as_ref()?)?.field(field))));
    others.chain(of_nacos).collect()
}

/// Findings for the user and the state directory. The server may run elsewhere, so a missing user is only a warning.
fn user_and_state_dir(settings: &Settings) -> Vec<Finding> {
    let server = &settings.server;
    let mut findings = Vec::new();
    if let Some(Err(error)) = server.user.value.as_ref().map(|user| find_account(&user.user, user.group.as_deref())) {
        let severity = if matches!(error, PrivilegeError::Root(_)) { Severity::Error } else { Severity::Warning };
        findings.push(server.user.origin.place(Finding { severity, ..warning(error.to_string()) }.field("serve.user")));
    }
    if let Some(path) = settings.state_dir.value.as_ref().filter(|path| path.ancestors().any(Path::is_file)) {
        let error = anyhow!("{} cannot be a directory, because a file is in its path", path.display());
        findings.push(settings.state_dir.origin.place(error_finding(&error).field("stateDir")));
    }
    findings
}

/// Checks the kubeconfigs that the settings name. The default kubeconfig is not checked, because it depends on where
/// the server runs.
fn kubeconfigs(settings: &Settings) -> Vec<Finding> {
    let unusable = |field: &str, file: Option<&Path>, context: Option<&str>| {
        let message = format!("the kubeconfig {} cannot be used", file?.display());
        let check = || anyhow::Ok(kubeconfig::config(&kubeconfig::read(file)?, context)?);
        Some(error_finding(&check().context(message).err()?).field(field))
    };
    let file = &settings.kubernetes.kubeconfig;
    let context = settings.kubernetes.context.value.as_deref();
    let host = unusable("sources.kubernetes.kubeconfig", file.value.as_deref(), context);
    let karmada = settings.discovery.karmada.as_ref().and_then(|karmada| karmada.kubeconfig.as_deref());
    let karmada = unusable("sources.karmada.kubeconfig", karmada, None);
    host.map(|finding| file.origin.place(finding)).into_iter().chain(karmada).collect()
}

/// Findings for settings with neither Kubernetes nor a state directory. They are warnings, because a flag may supply one.
fn missing_storage(settings: &Settings) -> Vec<Finding> {
    let zones: BTreeSet<_> = settings.updates.keys().chain(settings.signing.keys()).collect_btree();
    let zones = zones.into_iter().map(|apex| {
        let message =
            format!("{apex} has update or dnssec, but without Kubernetes there is no place for its records or keys");
        warning(message).field("serve.zones")
    });
    let webhook = settings
        .webhook
        .is_on()
        .then(|| warning("records from external-dns are lost at a restart").field("webhook.zones"));
    zones.chain(webhook).map(|finding| finding.help(STATE_DIR_HELP)).collect()
}

/// Opens the source on a runtime that never runs, so that it validates its options and does not connect.
fn skydns(settings: &Settings) -> Result<()> {
    let runtime = single_thread_runtime()?;
    let _context = runtime.enter();
    SkyDnsSource::launch(&settings.skydns)?;
    Ok(())
}
