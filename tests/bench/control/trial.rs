//! The time from starting `mcdns try` to its first answer, with two real API servers.

use std::{
    net::Ipv4Addr,
    process::{Command, Stdio},
    thread,
    time::{Duration, Instant},
};

use anyhow::Context as _;
use e2e::{World, server::ADMINISTRATOR};
use support::{free_address, process::Process};

use crate::{Setup, question::Asker, report::Report, statistics::median};

/// The number of Services. Both clusters have all of them.
const SERVICES: u16 = 1000;
const ADDRESSES: [Ipv4Addr; 2] = [Ipv4Addr::new(192, 0, 2, 1), Ipv4Addr::new(192, 0, 2, 2)];
const DEADLINE: Duration = Duration::from_mins(1);
const PAUSE: Duration = Duration::from_millis(20);

pub(crate) fn measure(setup: &Setup, report: &mut Report) -> anyhow::Result<()> {
    let world = World::empty(1);
    let services = if setup.small { SERVICES / 10 } else { SERVICES };
    thread::scope(|scope| {
        for (api, address) in [world.host(), world.api(1)].into_iter().zip(ADDRESSES) {
            scope.spawn(move || {
                (0..services).for_each(|number| api.serve(&format!("shop/web-{number}"), &[&address.to_string()]));
            });
        }
    });
    let [one, two] = [0, 1].map(|number| format!("https://127.0.0.1:{}", world.port(number).unwrap_or_default()));
    let kubeconfig = world.kubeconfig_for(&[("one", &one, ADMINISTRATOR), ("two", &two, ADMINISTRATOR)]);
    let name = format!("web-{}.shop.galactic.svc.example.com", services - 1);

    let mut times = Vec::new();
    for _ in 0..setup.rounds {
        let server = free_address();
        let mut command = Command::new(&setup.mcdns);
        command.args(["try", "--context", "one", "--context", "two", "--zone", "example.com", "--kubeconfig"]);
        command.arg(&kubeconfig).args(["--listen", &server.to_string(), "--admin", "127.0.0.1:0"]);
        let started = Instant::now();
        let mut mcdns = Process::spawn_group(command.stdout(Stdio::null()).stderr(Stdio::null()));
        times.push(Asker::new(server, PAUSE)?.until(&name, &ADDRESSES, started, DEADLINE, PAUSE)?.as_secs_f64());
        mcdns.stop();
    }
    let time = median(&times).context("no round was measured")?;
    let what = format!("`mcdns try` to its first answer, {services} Services in each of two clusters");
    report.at_most(what, "at most 3 s", 3.0, time, format!("{time:.2} s"));
    Ok(())
}
