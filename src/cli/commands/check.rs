//! `mcdns check`: validates federation directories, master files, settings and delegations.

use std::{collections::HashSet, fs::File, path::Path};

use anyhow::{Context, Result, bail};
use mcdns_admin::select_view;
use mcdns_daemon::{
    delegation::{zone_from_file, zone_from_snapshot},
    engine_options,
    publishers::{destinations, publisher_views},
};
use mcdns_dns::OwnerName;
use mcdns_model::{
    Scope, bounded,
    check::{Finding, FindingCode, OneLine, Reason, Severity, delegation::ZoneSays, with_help},
};
use mcdns_sources::{
    master_file,
    objects::{self, Format},
    read_objects,
};
use mcdns_zone::clients::GeoTable;

use super::{
    Outcome, delegation, live, load,
    preflight::{self, Preflight},
    report_ignored, single_thread_runtime,
};
use crate::{
    args,
    output::{Output, Paint, error_helps, error_message},
    settings::{Flags, Settings},
};

/// The size in bytes of the largest file of objects that is checked alone.
const MAX_OBJECT_FILE: u64 = 16 << 20;

/// Checks each path according to its kind, and the delegation of a zone against the paths.
pub(super) fn check(arguments: &args::Check, settings: &Settings, output: Output) -> Result<Outcome> {
    let host = arguments.host();
    let view = arguments.view.as_deref();
    let apex = arguments.delegation.as_ref();
    if view.is_some() && (apex.is_none() || arguments.paths.is_empty() && host.is_none()) {
        bail!(with_help("--view needs --delegation and a path", "leave it out; the findings cover all views"));
    }
    let mut findings = Vec::new();
    let mut local_zone = None;
    let mut all_published = true;
    for path in &arguments.paths {
        let checked = check_path(path, apex, view, settings, output)?;
        findings.extend(checked.findings);
        local_zone = local_zone.or(checked.zone);
        all_published &= checked.covers_everything;
    }
    if let Some(apex) = apex {
        if local_zone.is_none() && !arguments.paths.is_empty() {
            bail!(with_help(
                format!("none of the paths contains the zone {apex}"),
                "name its master file or directory, or give no path to ask its servers"
            ));
        }
        let read = |host: &args::Host| delegation::Installed::read(host, apex, view, settings, output);
        let runtime = single_thread_runtime()?;
        let query =
            |installed| runtime.block_on(delegation::check(arguments, apex, local_zone.clone(), installed, output));
        let mut delegated = query(host.as_ref().map(read).transpose()?.unwrap_or_default())?;
        // Answers do not show whether a server with another serial is a secondary or a linked site, but the host does.
        let current = args::Host::default();
        if delegated.iter().any(|finding| finding.code == FindingCode::DelegationSerial)
            && host.is_none()
            && arguments.paths.is_empty()
            && live::is_preferred(&current, settings)
            && let Ok(installed) = read(&current)
            && installed.is_linked()
        {
            delegated = query(installed)?;
        }
        findings.extend(delegated);
    }
    accept(&mut findings, settings);
    // Several directories share the settings, and with them their findings.
    let mut seen = HashSet::new();
    findings.retain(|finding| seen.insert(finding.clone()));
    let outcome = Outcome::of(findings.iter());
    match arguments.output.notation() {
        Some(notation) => output.print_data(notation, &findings)?,
        None => print(output, &findings, apex, all_published)?,
    }
    Ok(outcome)
}

/// Lowers the warnings that `findings.accept` lists, as a server does.
fn accept(findings: &mut [Finding], settings: &Settings) {
    for diagnostic in findings {
        if settings.accepted_warnings().iter().any(|entry| entry.matches(diagnostic)) {
            diagnostic.severity = Severity::Info;
        }
    }
}

/// The result for one path.
struct PathResult {
    findings: Vec<Finding>,
    /// The name servers and glue of the zone whose delegation is checked, if the path has that zone.
    zone: Option<ZoneSays>,
    /// Whether the absence of findings proves that every desired name is published.
    covers_everything: bool,
}

impl PathResult {
    fn partial(findings: Vec<Finding>, zone: Option<ZoneSays>) -> Self {
        Self { findings: findings.into_iter().collect(), zone, covers_everything: false }
    }
}

fn check_path(
    path: &Path,
    apex: Option<&OwnerName>,
    view: Option<&str>,
    settings: &Settings,
    output: Output,
) -> Result<PathResult> {
    let cannot_open = || format!("{} cannot be opened", path.display());
    if std::fs::metadata(path).with_context(cannot_open)?.is_dir() {
        let mut settings = settings.clone();
        settings.directory.value = Some(path.to_owned());
        let Preflight { findings, geoip } = preflight::check(&settings);
        let checked = check_directory(path, apex, view, &settings, geoip.as_ref(), output)?;
        return Ok(PathResult { findings: [findings, checked.findings].concat(), ..checked });
    }
    master_file::ensure_readable(path).with_context(cannot_open)?;
    if is_settings(path) {
        return check_settings(path, apex, view, settings, output);
    }
    let zone = apex.and_then(|apex| zone_from_file(apex, path));
    let reading = master_file::read_with(path, None, &settings.signing);
    if let Some(guess) = &reading.guessed_apex {
        let file = path.display().to_string();
        output.say(&format!(
            "{}: the apex {guess} is taken from the file name; begin the file with `$ORIGIN {guess}.` to state it",
            OneLine(&file)
        ));
    }
    Ok(PathResult::partial(reading.diagnostics(), zone))
}

fn check_directory(
    path: &Path,
    apex: Option<&OwnerName>,
    view: Option<&str>,
    settings: &Settings,
    geoip: Option<&GeoTable>,
    output: Output,
) -> Result<PathResult> {
    let loaded = load::load(path, settings, output)?;
    report_ignored(output, &loaded.ignored);
    // A publisher may skip a name because of existing records at the provider, which only a plan shows.
    let has_publishers = !settings.publish.value.to.is_empty();
    if has_publishers {
        output.say("publishers are not contacted; `mcdns plan` shows what they would skip");
    }
    let engine = select_view(&loaded.engine, view, None)?;
    let zone = apex.and_then(|apex| zone_from_snapshot(apex, engine.snapshot()));
    if zone.is_some()
        && let Some(view) = engine.view()
    {
        output.say(&format!("the delegation is compared with view {}; --view selects another", view.name));
    }
    let mut findings = loaded.diagnostics;
    let has_host = settings.kubernetes.enabled.value == Some(true);
    if has_host {
        // The directory may be empty, because the Domains and the clusters can be in the host cluster.
        findings.retain(|finding| finding.code != FindingCode::EmptyFederation);
    } else {
        findings.extend(loaded.engine.inspect().diagnose_clients(&settings.client_options()));
        if settings.state_dir.value.is_none() {
            findings.extend(loaded.engine.inspect().diagnose_unstored_pins());
        }
    }
    findings.extend(loaded.engine.inspect().diagnose_missing_coordinates(geoip));
    if !geoip.is_some_and(GeoTable::has_countries) {
        findings.extend(loaded.engine.inspect().diagnose_missing_countries());
    }
    let views = publisher_views(settings);
    for destination in destinations(settings).0 {
        let name = destination.publisher.name();
        let view = views.engine(&loaded.engine, name);
        let omitted = views.omitted(name);
        findings.extend(view.iter().flat_map(|view| mcdns_publish::conflicts(&destination, view, omitted)));
        let is_missing =
            |apex: &&OwnerName| !has_host && view.as_ref().is_some_and(|view| view.snapshot().zone(apex).is_none());
        let missing = destination.zones.iter().filter(is_missing);
        findings.extend(missing.map(|apex| mcdns_publish::limits::zone_without_domain(name, apex)));
    }
    let has_unread_sources = has_host
        || settings.webhook.is_on()
        || !(settings.discovery.nacos.is_empty()
            && settings.skydns.endpoints.value.is_empty()
            && settings.updates.is_empty());
    Ok(PathResult {
        findings,
        zone,
        covers_everything: loaded.ignored.is_empty() && !has_publishers && !has_unread_sources,
    })
}

fn check_settings(
    path: &Path,
    apex: Option<&OwnerName>,
    view: Option<&str>,
    command_settings: &Settings,
    output: Output,
) -> Result<PathResult> {
    let mut settings =
        match Settings::resolve_with(Some(path), std::iter::empty(), &Flags::default(), super::check_providers) {
            Ok(settings) => settings,
            Err(_) if let Some(findings) = check_host_objects(path) => {
                output.say(
                "only the fields are checked; to check the clusters and workloads that they name, check a directory",
            );
                return Ok(PathResult::partial(findings, None));
            }
            Err(refused) if refused.findings.iter().any(|one| one.field.as_deref() == Some("apiVersion")) => {
                bail!(with_help(
                    format!("{} holds a Kubernetes object that cannot be checked alone", path.display()),
                    "check the federation directory that it belongs to, the one with the folder `host`"
                ))
            }
            Err(refused) => return Ok(PathResult::partial(refused.findings, None)),
        };
    // The server may get `--state-dir`, so this command's own state directory (`MCDNS_STATE_DIR`) is the default.
    if settings.state_dir.value.is_none() {
        settings.state_dir.clone_from(&command_settings.state_dir);
    }
    let mut checked = check_valid_settings(path, apex, view, &settings, output);
    accept(&mut checked.findings, &settings);
    Ok(checked)
}

fn check_valid_settings(
    path: &Path,
    apex: Option<&OwnerName>,
    view: Option<&str>,
    settings: &Settings,
    output: Output,
) -> PathResult {
    let Preflight { mut findings, geoip } = preflight::check(settings);
    let Some(directory) = &settings.directory.value else {
        findings.extend(engine_options(settings).1);
        let file = |apex: &OwnerName| Some((apex.clone(), settings.zone(apex).file?));
        let zone = apex.and_then(file).and_then(|(apex, file)| zone_from_file(&apex, &file));
        return PathResult::partial(findings, zone);
    };
    // A zone may have names from the directory's Domains in addition to those of its master file, so the whole
    // directory is checked.
    match check_directory(directory, apex, view, settings, geoip.as_ref(), output) {
        Ok(checked) => PathResult { findings: [findings, checked.findings].concat(), ..checked },
        Err(error) => {
            findings.extend(engine_options(settings).1);
            let help = error_helps(&error).into_iter().next();
            let finding = Finding { help, ..Finding::new(FindingCode::RefusedSetting, error_message(&error)) };
            findings.push(finding.at(&path.display().to_string().into(), 0, 0));
            PathResult::partial(findings, None)
        }
    }
}

/// Validates a file with objects of the host cluster, such as TrafficPolicies. Returns `None` if it has none.
fn check_host_objects(path: &Path) -> Option<Vec<Finding>> {
    let text = File::open(path).and_then(|file| bounded::text(file, MAX_OBJECT_FILE)).ok()?;
    let is_json = path.extension().is_some_and(|extension| extension.eq_ignore_ascii_case("json"));
    let format = if is_json { Format::Json } else { Format::Yaml };
    let file = path.display().to_string().into();
    let context = objects::Context { file: &file, scope: &Scope::Host, selector: &objects::managed_selector() };
    let (valid, findings) = read_objects(text.as_bytes(), format, &context).ok()?;
    let is_about_host_object = |finding: &Finding| finding.subject.is_some() && finding.reason != Reason::WrongFolder;
    (!valid.is_empty() || findings.iter().any(is_about_host_object)).then_some(findings)
}

/// Prints the findings. They are this command's result, so they go to standard output.
fn print(output: Output, findings: &[Finding], delegation: Option<&OwnerName>, all_published: bool) -> Result<()> {
    let mut text = String::new();
    for finding in findings {
        text.push_str(&output.finding(finding));
        text.push('\n');
    }
    if findings.is_empty() {
        let message = match delegation {
            Some(apex) => format!("no findings: the delegation of {apex} matches the zone"),
            None if all_published => "no findings: everything wanted is published".to_owned(),
            None => "no findings".to_owned(),
        };
        output.say(&output.paint(Paint::Good, &message));
    }
    output.print(&text)?;
    Ok(())
}

/// Settings are YAML; any other file extension means a master file.
fn is_settings(path: &Path) -> bool {
    let extension = path.extension().and_then(|extension| extension.to_str()).map(str::to_ascii_lowercase);
    matches!(extension.as_deref(), Some("yaml" | "yml" | "json"))
}
