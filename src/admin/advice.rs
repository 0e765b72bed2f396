//! Directs the commands in advice to the server that gave the advice.
//!
//! Advice names its own target. A command that changes one server has the [placeholder](ONE_SERVER) for its address.
//! Without it, a command such as `mcdns uncordon` is meant for the host cluster, and must not get an address.

/// The flag of a command that is meant for one server.
pub const ONE_SERVER: &str = "--admin ADDR:PORT";

/// The commands that do the same at the address of a server as through its host cluster.
const FOR_ANY_SERVER: [&str; 11] = [
    "dashboard",
    "dnssec",
    "explain",
    "findings",
    "history",
    "names",
    "plan",
    "release",
    "simulate",
    "sites",
    "status",
];

/// Adds the admin address of a server to the arguments of an `mcdns` command, if the command is meant for that server.
pub fn with_address(arguments: &str, address: &str) -> String {
    let flag = format!("--admin {address}");
    let command = arguments.split(' ').next().unwrap_or_default();
    let has_target = arguments.contains("--admin") || arguments.contains("--context");
    if FOR_ANY_SERVER.contains(&command) && !has_target {
        format!("{arguments} {flag}")
    } else {
        arguments.replace(ONE_SERVER, &flag)
    }
}
