//! Measures the CPU time per query over UDP, at the maximum rate of one load generator and at realistic rates.

use super::{
    Zone,
    contender::{Contender, best, ratio, report_ratio},
    load::{Over, Questions, dnsperf},
    servers::{self, Peer},
};
use crate::{Setup, report::Report, statistics::median};

/// The query rates per second, with their labels. `None` means unlimited.
const RATES: [(Option<u32>, &str); 3] =
    [(None, "as fast as can be"), (Some(50_000), "at 50,000 a second"), (Some(2_000), "at 2,000 a second")];

/// Measures all servers, and compares mcdns with the others.
pub(super) fn measure(setup: &Setup, zone: &Zone, report: &mut Report) -> anyhow::Result<()> {
    let mut contenders = vec![
        Contender::new("mcdns", servers::mcdns(&setup.mcdns, zone.folder())?),
        Contender::new("NSD", servers::nsd(zone.folder())?),
        Contender::new("Knot", servers::knot(zone.folder())?),
        Contender::new("echo", servers::echo(zone.folder())?),
    ];
    for program in &setup.beside {
        contenders.push(Contender::new("beside", servers::mcdns(program, zone.folder())?));
    }
    let file = zone.folder().join("questions");
    for (rate, words) in RATES {
        let questions = Questions { file: &file, seconds: setup.seconds, rate, over: Over::Udp };
        for contender in &mut contenders {
            contender.costs.clear();
        }
        for round in 1..=setup.rounds {
            for contender in contenders.iter_mut().filter(|contender| rate.is_none() || contender.name != "echo") {
                contender.measure(round, |server| dnsperf(server, questions))?;
            }
        }
        let costs = contenders.iter().filter_map(|one| Some(format!("{} {:.2} µs", one.name, median(&one.costs)?)));
        report.information(format!("processor time per query {words}"), costs.collect::<Vec<_>>().join(", "));
        let [ours, nsd, knot, echo, others @ ..] = &contenders[..] else { unreachable!("four were started") };
        for (program, build) in [(&setup.mcdns, ours)].into_iter().chain(setup.beside.iter().zip(others)) {
            let mut against = |peer: &str, costs: &[f64], limit| {
                report_ratio(
                    report,
                    format!("{}, against {peer}", program.display()),
                    &build.costs,
                    costs,
                    Some(limit),
                );
            };
            let limit = if rate.is_none() { 0.85 } else { 1.0 };
            against("the better of NSD and Knot", &best(&[&nsd.costs, &knot.costs]), limit);
            if rate.is_none() {
                against("Knot", &knot.costs, limit);
                against("the echo", &echo.costs, 1.10);
            }
        }
    }
    Ok(())
}

/// Compares mcdns with CoreDNS, which is slow enough for the load generator to saturate it.
pub(super) fn measure_coredns(setup: &Setup, zone: &Zone, report: &mut Report) -> anyhow::Result<()> {
    let Peer::Found(coredns) = servers::coredns(zone.folder())? else {
        report.information("processor time per query, against CoreDNS", "not measured: no `coredns`".to_owned());
        return Ok(());
    };
    let mut ours = Contender::new("mcdns", servers::mcdns(&setup.mcdns, zone.folder())?);
    let mut coredns = Contender::new("CoreDNS", coredns);
    let file = zone.folder().join("questions");
    let questions = Questions { file: &file, seconds: setup.seconds, rate: None, over: Over::Udp };
    for round in 1..=setup.rounds {
        ours.measure(round, |server| dnsperf(server, questions))?;
        coredns.measure(round, |server| dnsperf(server, questions))?;
    }
    let ratio = ratio(&ours.costs, coredns.costs.iter().copied())?;
    let what = "processor time per query, against CoreDNS with its plug-in `file`";
    report.at_most(what, "at most a 15th", 1.0 / 15.0, ratio, format!("a {:.0}th", 1.0 / ratio));
    Ok(())
}
