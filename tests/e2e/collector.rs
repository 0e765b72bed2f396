//! The OpenTelemetry Collector, behind TLS, and the spans that it has taken.

use std::{collections::BTreeMap, fs, net::TcpStream, process::Command};

use serde_json::{Value, json};
use support::{
    free_address,
    process::{Process, logged},
    watchdog::Scratch,
};

use crate::{authority::Authority, programs, server::tail, wait_for};

/// The port and the files of a collector, which outlast its processes.
#[derive(Debug)]
pub struct Collector {
    scratch: Scratch,
    address: String,
}

/// A span as the collector has read it.
#[derive(Debug, Clone)]
pub struct Span {
    /// Its name.
    pub name: String,
    /// In hexadecimal.
    pub id: String,
    /// Empty for the root of a trace.
    pub parent: String,
    /// The message of a status that says error; else empty.
    pub error: String,
    /// Its own and those of its resource.
    pub attributes: BTreeMap<String, String>,
}

impl Collector {
    /// Writes its settings; nothing listens yet.
    pub fn prepare() -> Self {
        let (scratch, address) = (Scratch::new("collector"), free_address().to_string());
        let authority = Authority::new("collector");
        let identity = authority.server();
        let tls = json!({"cert_pem": identity.certificate.pem(), "key_pem": identity.key.serialize_pem()});
        let settings = json!({
            "receivers": {"otlp": {"protocols": {"grpc": {"endpoint": address, "tls": tls}}}},
            "exporters": {"file": {"path": scratch.file("spans")}},
            "service": {
                "pipelines": {"traces": {"receivers": ["otlp"], "exporters": ["file"]}},
                "telemetry": {"metrics": {"level": "none"}},
            },
        });
        fs::write(scratch.file("settings"), settings.to_string()).expect("a file");
        fs::write(scratch.file("ca"), authority.pem()).expect("a file");
        Self { scratch, address }
    }

    /// The settings of an mcdns that exports to it.
    pub fn settings(&self) -> Value {
        json!({"tracing": {"endpoint": format!("https://{}", self.address), "ca": self.scratch.file("ca")}})
    }

    /// Starts it, and waits until it listens.
    #[track_caller]
    pub fn start(&self) -> Process {
        let (mut command, log) = (Command::new(programs::otelcol()), self.scratch.file("log"));
        let process = Process::spawn_group(logged(command.arg("--config").arg(self.scratch.file("settings")), &log));
        wait_for("the collector listens", || TcpStream::connect(&self.address).map_err(|_| tail(&log)));
        process
    }

    /// Waits for a span of this name that `is` as wanted.
    #[track_caller]
    pub fn until_span(&self, name: &str, is: impl Fn(&Span) -> bool) -> Span {
        wait_for(&format!("a span `{name}` arrives"), || {
            let named: Vec<Span> = self.spans().into_iter().filter(|span| span.name == name).collect();
            named.iter().find(|span| is(span)).cloned().ok_or_else(|| format!("the last: {:?}", named.last()))
        })
    }

    fn spans(&self) -> Vec<Span> {
        let lines = fs::read_to_string(self.scratch.file("spans")).unwrap_or_default();
        // The last line may be half written.
        let batches: Vec<Value> = lines.lines().filter_map(|line| serde_json::from_str(line).ok()).collect();
        let mut spans = Vec::new();
        for sender in batches.iter().flat_map(|batch| items(&batch["resourceSpans"])) {
            let sent = items(&sender["scopeSpans"]).flat_map(|scope| items(&scope["spans"]));
            spans.extend(sent.map(|span| Span::of(span, &sender["resource"])));
        }
        spans
    }
}

impl Span {
    /// Whether an attribute has this text in it.
    pub fn has(&self, attribute: &str, part: &str) -> bool {
        self.attributes.get(attribute).is_some_and(|value| value.contains(part))
    }

    /// From OTLP's JSON, in which whole numbers are text too.
    fn of(span: &Value, resource: &Value) -> Self {
        let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
        let attribute =
            |one: &Value| (text(&one["key"]), text(&one["value"]["stringValue"]) + &text(&one["value"]["intValue"]));
        Self {
            name: text(&span["name"]),
            id: text(&span["spanId"]),
            parent: text(&span["parentSpanId"]),
            error: text(&span["status"]["message"]),
            attributes: items(&resource["attributes"]).chain(items(&span["attributes"])).map(attribute).collect(),
        }
    }
}

fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}
