//! Measures the cost of one more member, in a small federation and in a large one.
//!
//! Every member adds the same number of Services, and the same number of record objects in the host.

use std::{thread, time::Duration};

use anyhow::{Context, ensure};
use support::federation::Shape;

use super::federation::Served;
use crate::{Setup, report::Report};

/// The member counts to compare. They are evenly spaced.
const MEMBERS: [u32; 3] = [4, 102, 200];
/// The number of record objects per member.
const RECORDS: u32 = 10;
/// The number of members in which each record object has a Service.
const MEMBERS_PER_RECORD: u32 = 4;
const ENDPOINTS_PER_SERVICE: u32 = 2;
/// How long the idle CPU time is measured. This covers three rounds of probes.
const SPAN: Duration = Duration::from_secs(30);

/// The resources that mcdns uses for a federation of one size.
#[derive(Debug)]
struct Cost {
    /// The number of open watches on each member.
    watches: usize,
    /// The memory of the whole process, in MiB.
    memory: f64,
    /// The idle CPU usage, in percent of a core.
    processor_time: f64,
}

pub(super) fn measure(setup: &Setup, report: &mut Report) -> anyhow::Result<()> {
    let costs = MEMBERS.map(|members| Cost::measure(setup, members).with_context(|| format!("{members} members")));
    let [few, some, many] = costs;
    let (few, some, many) = (few?, some?, many?);
    let [least, middle, most] = MEMBERS;

    let watches = |cost: &Cost| f64::from(u32::try_from(cost.watches).unwrap_or(u32::MAX));
    let measured = format!("{} with {least} members, {} with {most}", few.watches, many.watches);
    report.at_most("watches on one member", "no more with more members", watches(&few), watches(&many), measured);

    let step = f64::from(most - middle);
    let (early, late) = ((some.memory - few.memory) / step, (many.memory - some.memory) / step);
    ensure!(early > 0.0, "{middle} members take no more memory than {least}");
    let services = RECORDS * MEMBERS_PER_RECORD;
    report.at_most(
        format!("memory for one more member with {services} services, from {middle} to {most}"),
        "at most 1.2 times that from few",
        1.2,
        late / early,
        format!("{:.2} times: {late:.2} MiB, {early:.2} from {least} to {middle}", late / early),
    );
    report.information(
        "idle, processor time",
        format!(
            "{:.2} % of a core with {least} members, {:.2} % with {middle}, {:.2} % with {most}",
            few.processor_time, some.processor_time, many.processor_time
        ),
    );
    Ok(())
}

/// Returns the shape of a federation with this number of members.
fn shape(members: u32) -> Shape {
    let records = members * RECORDS;
    Shape {
        clusters: members,
        regions: 4,
        availability_zones: 1,
        records,
        clusters_per_record: MEMBERS_PER_RECORD,
        endpoints: records * MEMBERS_PER_RECORD * ENDPOINTS_PER_SERVICE,
    }
}

impl Cost {
    fn measure(setup: &Setup, members: u32) -> anyhow::Result<Self> {
        let served = Served::new(shape(members))?;
        let started = served.start(&setup.mcdns)?;
        served.until_quiet(&started)?;
        let before = started.server.processor_time()?;
        thread::sleep(SPAN);
        let processor_time = (started.server.processor_time()? - before) / SPAN.as_secs_f64() * 100.0;
        let mut watches = served.members.values().map(support::api_server::ApiServer::running_watches);
        let one = watches.next().context("there is no member")?;
        ensure!(one > 0 && watches.all(|other| other == one), "members are watched differently");
        Ok(Self { watches: one, memory: started.server.memory(), processor_time })
    }
}
