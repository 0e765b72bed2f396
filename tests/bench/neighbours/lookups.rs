//! The team moves to a new load balancer name while the neighbour's names get no reply.
//!
//! mcdns uses the system's resolver, so this row runs in network and mount namespaces of its own.

use std::{env, fs, net::UdpSocket, path::Path, process::Command, thread, time::Instant};

use anyhow::{Context, ensure};
use e2e::{api::kinds, network::load_balancer};
use serde_json::json;

use super::{Times, team};
use crate::{
    question::{after_name, number},
    report::say,
};

/// Runs this program again in new namespaces, where it calls [`measure`].
pub(super) fn measure_in_namespace(program: &Path, divisor: usize) -> anyhow::Result<Times> {
    let resolv_conf = tempfile::NamedTempFile::new()?;
    fs::write(&resolv_conf, "nameserver 127.0.0.1\n")?;
    let script = r#"ip link set lo up && mount --bind "$0" /etc/resolv.conf && exec "$@""#;
    let mut command = Command::new("unshare");
    command.args(["--map-root-user", "--net", "--mount", "sh", "-c", script]).arg(resolv_conf.path());
    command.arg(env::current_exe()?).arg("silent-lookups").arg(program).arg(divisor.to_string());
    let output = command.output().context("cannot run unshare")?;
    ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let text = String::from_utf8(output.stdout)?;
    let (alone, beside) = text.trim().split_once(' ').context("no times were printed")?;
    Ok(Times { alone: alone.parse()?, beside: beside.parse()? })
}

/// Prints the seconds alone and beside the neighbour.
pub(crate) fn measure(program: &Path, divisor: usize) -> anyhow::Result<()> {
    ensure!(
        fs::read_to_string("/etc/resolv.conf")? == "nameserver 127.0.0.1\n",
        "this is not the benchmark's namespace"
    );
    let socket = UdpSocket::bind("127.0.0.1:53")?;
    thread::spawn(move || resolve(&socket));
    let sites = team::start(program, &json!({}))?;
    let mut host = 0;
    let mut move_team = || {
        host += 1;
        let start = Instant::now();
        sites["ohio"].api().balance(kinds::SERVICE, "shop/web", &[&format!("lb.{host}.test")]);
        team::until_served(&sites, &[load_balancer(1, host), team::addresses()[1]], start)
    };
    let alone = team::median(&mut move_team)?;
    for number in 0..1000 / divisor {
        let service = json!({"apiVersion": "v1", "kind": "Service",
            "metadata": {"name": format!("s{number}"), "namespace": "saas", "labels": {"mcdns.io/publish": "true"}},
            "spec": {"type": "ExternalName", "externalName": format!("s{number}.silent.test")}});
        sites["ohio"].api().create(kinds::SERVICE, &service);
    }
    say(format_args!("{alone} {}", team::slowest(move_team)?));
    Ok(())
}

/// Answers `lb.N.test` with address N in Ohio, and ignores all other queries.
fn resolve(socket: &UdpSocket) {
    let mut buffer = [0; 512];
    while let Ok((length, client)) = socket.recv_from(&mut buffer) {
        if let Some(response) = response(&buffer[..length]) {
            _ = socket.send_to(&response, client);
        }
    }
}

fn response(query: &[u8]) -> Option<Vec<u8>> {
    let (length, rest) = query.get(12..)?.strip_prefix(b"\x02lb")?.split_first()?;
    let host: u8 = str::from_utf8(rest.get(..usize::from(*length))?).ok()?.parse().ok()?;
    let end = after_name(query, 12)?;
    let is_a = number(query, end)? == 1;
    let mut response = query.get(..end + 4)?.to_vec();
    response[2..12].copy_from_slice(&[0x81, 0x80, 0, 1, 0, u8::from(is_a), 0, 0, 0, 0]);
    if is_a {
        response.extend([0xc0, 12, 0, 1, 0, 1, 0, 0, 0, 60, 0, 4]);
        response.extend(load_balancer(1, host).octets());
    }
    Some(response)
}
