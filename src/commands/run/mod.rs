//! `mcdns run`: observes a federation and answers for it, in one process.
//!
//! ```text
//!   directory thread, or tasks of Kubernetes ──► ┐
//!   hosts thread, or resolver task ────────────► ├─ channels ─► observe ─► answers at once, history, state
//!   end of a grace, SIGHUP ────────────────────► ┘                 └─────► host: statuses, DNSEndpoints, serials
//!   external-dns (webhook) ────────────────────► ┘
//!   keys of SkyDNS (etcd) ─────────────────────────► zones beside those that are computed
//! ```

mod change_log;
mod files;
mod host;
mod opening;
mod publishing;
mod running;
mod skydns;
mod sources;
mod webhook;

use std::{
    collections::BTreeSet,
    io,
    net::SocketAddr,
    sync::{Arc, Mutex},
    time::Duration,
};

use anyhow::Result;
use mcdns_core::{
    check::FindingCode,
    model::{Kind, ObjectKey, Scope},
};
use tokio::{sync::mpsc, task::JoinHandle};

use super::{
    Outcome,
    answering::{Answering, Opening},
    reload::Reload,
    say_ignored,
    signals::Signals,
    state::{self, Successor, Wish},
    zone_files::ZoneFiles,
};
use crate::{
    admin::{self, Admin},
    faults::{self, Panicked},
    federation::Federation,
    output::{Output, Paint},
    settings::Settings,
};
use change_log::ChangeLog;
use publishing::Publishers;
use running::{Running, options, watched};
use skydns::SkyDns;
use sources::{Reports, Sources};
use webhook::{Kept, Webhook};

/// Pause after an internal error, so that one that repeats does not fill the log and a core.
const AFTER_ERROR: Duration = Duration::from_secs(1);

/// How many requests of the webhook may wait to be processed.
const WAITING: usize = 64;

/// The running program: its state, its server, and what it hears from.
struct Program {
    running: Running,
    answering: Answering,
    reports: Reports,
    /// What external-dns has published.
    kept: mpsc::Receiver<Kept>,
    /// What a successor asks for.
    wishes: mpsc::Receiver<Wish>,
    admin: Option<(SocketAddr, JoinHandle<io::Result<()>>)>,
    signals: Signals,
}

/// Runs until a signal ends it. `hints` gets the admin address and returns further lines for the start-up summary.
pub(super) fn run(
    settings: Settings,
    output: Output,
    hints: impl FnOnce(Option<SocketAddr>) -> Vec<String>,
) -> Result<Outcome> {
    tokio::runtime::Runtime::new()?.block_on(async {
        let mut program = Program::start(settings, output).await?;
        let admin = program.admin.as_ref().map(|(address, _)| *address);
        welcome(&mut program.running, &program.answering, admin, hints(admin), output);
        let result = program.follow().await;
        Box::pin(program.end()).await;
        result.map(|()| Outcome::Fine)
    })
}

impl Program {
    /// Reads the sources and begins to answer.
    async fn start(settings: Settings, output: Output) -> Result<Self> {
        let publishers = Publishers::new(&settings);
        // First, since a predecessor has the state directory.
        let opening = Opening::new(&settings)?;
        let kept = state::open(&settings)?;
        let mut master_files = kept.as_ref().map(|(_, kept)| ZoneFiles::new(&kept.notes)).unwrap_or_default();
        master_files.read(settings.zone_files(), None, kept.as_ref().map(|(state, _)| &**state));
        let mut skydns = SkyDns::open(&settings)?;
        let observes_host = observes_host(&settings, skydns.is_some());
        let is_of_host = |key: &ObjectKey| key.scope == Scope::Host && matches!(key.kind, Kind::Domain | Kind::Cluster);
        let knows_host = kept.as_ref().is_some_and(|(_, kept)| kept.objects.iter().any(|(key, _)| is_of_host(key)));
        let awaits_domains = observes_host && !knows_host;
        let options = options(&settings, &master_files, awaits_domains);
        let mut federation = Federation::new(options, settings.history.value);
        federation.store().transfers().set_limits(settings.transfer_limits);
        if observes_host {
            federation.share();
            federation.set_incomplete(true);
        }
        let known = match kept {
            Some((state, recovered)) => federation.recover(state, recovered)?,
            None => Vec::new(),
        };

        let reading = if observes_host { "looking for the host cluster" } else { "reading the federation directory" };
        let progress = output.progress(reading);
        let mut sources = Sources::open(&settings, known, observes_host).await?;
        progress.set_message("computing names");
        federation.observe(&sources.first_reading())?;
        progress.finish_and_clear();
        if let Some(skydns) = &mut skydns {
            federation.set_other_zones(skydns.zones());
        }

        // Until here there is nothing to end: a signal may simply end the process.
        let signals = Signals::listen()?;
        let store = federation.store().clone();
        let reload = Reload::new(&settings, store.transfers());
        let (successor, wishes) = mpsc::channel(1);
        let answering = opening.start(&settings, &store, reload.policy(), Successor(successor))?;
        let admin_listener = answering.open_admin(&settings).await?;
        let federation = Arc::new(Mutex::new(federation));
        let admin = Arc::new(Admin::new(store, answering.server(), Some(federation.clone()))?);
        admin.set_releases(skydns.as_ref().map(SkyDns::releases));
        let admin_task = match admin_listener {
            Some(listener) => Some((listener.local_addr()?, tokio::spawn(admin::serve(listener, admin.clone())))),
            None => None,
        };
        let Sources { directory, hosts, mut host, wanted, reports } = sources;
        if let Some(host) = &mut host {
            host.start(&settings, &federation, &admin);
        }
        let (kept_sender, kept) = mpsc::channel(WAITING);
        let webhook = Webhook::open(&settings, &federation, host.as_ref(), &admin, kept_sender).await?;
        let mut zone_files = watched(&settings);
        zone_files.note_all(&master_files);
        let mut running = Running {
            federation,
            admin,
            settings,
            directory,
            hosts,
            host,
            skydns,
            webhook,
            publishers,
            master_files,
            zone_files,
            reload,
            awaits_domains,
            awaits_addresses: observes_host,
            change_log: ChangeLog::default(),
            told: BTreeSet::new(),
            tell_at: None,
            told_of_host: BTreeSet::new(),
            astray: Vec::new(),
            wanted,
            paused: false,
            take_back_at: None,
        };
        running.tell_sources();
        running.tell_resolver();
        running.take(&[])?;
        Ok(Self { running, answering, reports, kept, wishes, admin: admin_task, signals })
    }

    /// Processes what is reported until a signal or a successor ends the program.
    async fn follow(&mut self) -> Result<()> {
        let Self { running, answering, reports, kept, wishes, signals: Signals { stop, hangup }, .. } = self;
        let mut taken_over = std::pin::pin!(answering.taken_over());
        // Only now that it answers: writing a million names takes a moment.
        running.keep_master_files();
        loop {
            let next = running.until_next().min(answering.until_look());
            let observes = !running.paused;
            let taken = tokio::select! {
                () = stop.requested() => return Ok(()),
                () = &mut taken_over => return Ok(()),
                Some(wish) = wishes.recv() => { running.make_way(wish); Ok(()) }
                report = reports.next(), if observes => faults::survive(|| running.take_report(report)),
                () = Running::host_changed(&mut running.host) => faults::survive(|| running.look_at_host()),
                () = SkyDns::changed(&mut running.skydns) => { running.take_skydns(); Ok(()) }
                Some(what) = kept.recv(), if observes => faults::survive(|| running.take_kept(what)),
                () = Webhook::changed(&mut running.webhook) => { running.tell_sources(); Ok(()) }
                () = running.publishers.changed() => Ok(()),
                _ = hangup.recv(), if observes => faults::survive(|| running.hang_up(answering.server())),
                () = tokio::time::sleep(next) => {
                    answering.look();
                    faults::survive(|| running.tick())
                }
            };
            if let Err(error) = taken {
                if !error.is::<Panicked>() {
                    faults::note(&format!("{error:#}"));
                }
                tokio::time::sleep(AFTER_ERROR).await;
            }
        }
    }

    /// Ends everything that runs, and writes the state.
    async fn end(self) {
        let Self { mut running, answering, reports, wishes, admin, .. } = self;
        // A successor that asks from now on is refused, instead of waiting for a loop that has ended.
        drop(wishes);
        drop(reports);
        if let Some(host) = running.host.take() {
            host.end().await;
        }
        if let Some((_, task)) = admin {
            task.abort();
        }
        answering.end();
        running.finish();
    }
}

/// Whether Kubernetes is observed. SkyDNS keys alone are enough to answer from; then the settings have to mention it.
fn observes_host(settings: &Settings, has_keys: bool) -> bool {
    settings.directory.value.is_none() && (!has_keys || settings.kubernetes.is_mentioned)
}

/// Prints what is served and how to query it.
fn welcome(
    running: &mut Running,
    answering: &Answering,
    admin: Option<SocketAddr>,
    hints: Vec<String>,
    output: Output,
) {
    let told = running.federation().findings();
    running.told = told.into_iter().collect();
    let federation = running.federation();
    let engine = federation.engine();
    let mut findings = running.directory.findings.clone();
    findings.extend(running.hosts.findings.iter().cloned());
    findings.extend(running.master_files.findings().cloned());
    findings.extend(running.told.iter().cloned());
    if running.skydns.is_some() && running.host.is_none() && running.settings.directory.value.is_none() {
        // No federation is expected.
        findings.retain(|finding| finding.code != FindingCode::EmptyFederation);
    }
    findings.sort();
    findings.dedup();
    output.findings(&findings);
    say_ignored(output, &running.directory.ignored);
    let mut zones: Vec<String> = federation.store().load().zones().map(|zone| zone.apex().to_string()).collect();
    zones.sort();
    let zones = if zones.is_empty() { "no zone yet".to_owned() } else { zones.join(", ") };
    let records = crate::output::plural(engine.record_keys().count(), "record");
    let mut facts = vec![("serving", format!("{zones}: {records}"))];
    facts.extend(answering.places(&running.settings).into_iter().map(|place| ("on", place)));
    let to = running.publishers.names();
    if !to.is_empty() {
        facts.push(("to", to.join(", ")));
    }
    facts.extend(admin.map(|admin| ("admin", format!("http://{admin}/readyz"))));
    if output.is_log() {
        // Both streams of a pod end in one log, in which every line has to be JSON.
        let facts: Vec<String> = facts.iter().map(|(word, fact)| format!("{word} {fact}")).collect();
        output.say(&facts.join(" "));
        return;
    }
    let mut lines: Vec<String> = facts.iter().map(|(word, fact)| format!("{word:>7} {fact}")).collect();
    lines[0] = lines[0].replacen("serving", &output.paint(Paint::Strong, "serving"), 1);
    if let Some(address) = answering.server().addresses().first() {
        let digs = engine.example_names();
        if !digs.is_empty() {
            lines.push("try:".to_owned());
        }
        for (level, name) in digs {
            lines.push(format!("  dig @{} -p {} {name}  # {level}", address.ip(), address.port()));
        }
    }
    lines.extend(hints);
    lines.push(String::new());
    // What the program was started for is not a log line; it is printed once, on standard output.
    if output.print(&lines.join("\n")).is_err() {
        tracing::warn!("standard output is closed");
    }
}
