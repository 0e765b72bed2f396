//! Exports spans to an OpenTelemetry collector, with OTLP over gRPC (<https://opentelemetry.io/docs/specs/otlp/>).
//!
//! ```text
//!   a step ends ─► bounded queue ─► thread of the exporter ─► collector
//!                  full: dropped    fails: dropped, logged once
//! ```
//!
//! Nothing waits for the collector, and DNS queries have no spans. The queue holds 2,048 spans. The SDK reads
//! `OTEL_BSP_MAX_QUEUE_SIZE` and `OTEL_BSP_SCHEDULE_DELAY`.

use std::{
    fs,
    sync::atomic::{AtomicBool, Ordering},
    time::Duration,
};

use anyhow::{Context, Result};
use http::{Uri, uri::Scheme};
use opentelemetry::{KeyValue, trace::TracerProvider};
use opentelemetry_otlp::{
    WithExportConfig, WithTonicConfig,
    tonic_types::transport::{Certificate, ClientTlsConfig},
};
use opentelemetry_sdk::{
    Resource,
    error::OTelSdkResult,
    resource::{EnvResourceDetector, TelemetryResourceDetector},
    trace::{Sampler, SdkTracerProvider, SpanData, SpanExporter},
};
use tokio::runtime::{self, Runtime};
use tracing::{Level, Metadata, Subscriber};
use tracing_subscriber::{Layer, filter::filter_fn, registry::LookupSpan};

use crate::settings::TracingSettings;

/// The spans that are exported. The others (`watch`, `publish`) last as long as the process, and only add context to
/// log lines.
const EXPORTED_SPANS: [&str; 6] = ["observe", "probe", "write", "request", "read", "apply"];
/// How long shutdown waits for the last spans to be sent.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(2);
/// The timeout of a TLS handshake. It equals OTLP's default for a whole export.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(10);

/// The export of spans to a collector. Call [`Traces::end`] to flush it.
#[derive(Debug)]
pub struct Traces {
    provider: SdkTracerProvider,
    /// The connection needs its own runtime, because it outlives that of the command.
    runtime: Runtime,
}

impl Traces {
    /// Starts the exporter, or returns `None` if the settings name no collector. The collector need not be reachable.
    ///
    /// # Errors
    ///
    /// If the certificate authorities cannot be read, or a variable `OTEL_EXPORTER_OTLP_…` is wrong.
    pub fn start(settings: &TracingSettings) -> Result<Option<Self>> {
        let Some(endpoint) = &settings.endpoint.value else { return Ok(None) };
        let runtime =
            runtime::Builder::new_multi_thread().worker_threads(1).thread_name("traces").enable_all().build()?;
        let exporter = runtime.block_on(async { Exporter::new(endpoint, settings) })?;
        let share = Sampler::TraceIdRatioBased(1.0 / f64::from(settings.sample.value));
        let provider = SdkTracerProvider::builder()
            .with_resource(resource())
            .with_sampler(Sampler::ParentBased(Box::new(share)))
            .with_batch_exporter(exporter)
            .build();
        Ok(Some(Self { provider, runtime }))
    }

    /// Flushes the remaining spans, waiting at most two seconds.
    pub fn end(self) {
        if let Err(error) = self.provider.shutdown_with_timeout(FLUSH_TIMEOUT) {
            tracing::debug!(%error, "the last spans were not exported");
        }
        self.runtime.shutdown_background();
    }

    /// The tracing layer that collects the exported spans, regardless of the log level.
    pub(super) fn layer<S: Subscriber + for<'a> LookupSpan<'a>>(&self) -> impl Layer<S> + use<S> {
        tracing_opentelemetry::layer()
            .with_tracer(self.provider.tracer("mcdns"))
            .with_location(false)
            .with_threads(false)
            .with_target(false)
            .with_filter(filter_fn(is_exported).with_max_level_hint(Level::DEBUG))
    }
}

/// Selects the exported spans, and the warnings and failures in them. A failure is an event with an error and no
/// message, as `instrument(err)` emits it; it sets the status of its span.
fn is_exported(metadata: &Metadata<'_>) -> bool {
    let is_wanted = if metadata.is_span() {
        EXPORTED_SPANS.contains(&metadata.name())
    } else {
        *metadata.level() <= Level::WARN || metadata.fields().iter().map(|field| field.name()).eq(["error"])
    };
    is_wanted && metadata.target().starts_with("mcdns")
}

/// Identifies this process. `OTEL_RESOURCE_ATTRIBUTES` overrides the defaults, and `OTEL_SERVICE_NAME` overrides both.
fn resource() -> Resource {
    let from_env = |key: &'static str, name: &str| {
        std::env::var(name).ok().filter(|value| !value.is_empty()).map(|value| KeyValue::new(key, value))
    };
    Resource::builder_empty()
        .with_service_name("mcdns")
        .with_attribute(KeyValue::new("service.version", env!("CARGO_PKG_VERSION")))
        .with_attributes(from_env("service.instance.id", "HOSTNAME"))
        .with_detector(Box::new(TelemetryResourceDetector))
        .with_detector(Box::new(EnvResourceDetector::new()))
        .with_attributes(from_env("service.name", "OTEL_SERVICE_NAME"))
        .build()
}

/// Logs the beginning and the end of an outage; the library would log every batch, or none.
#[derive(Debug)]
struct Exporter {
    otlp: opentelemetry_otlp::SpanExporter,
    endpoint: Uri,
    is_failing: AtomicBool,
}

impl Exporter {
    /// Must be called within a runtime.
    fn new(endpoint: &Uri, settings: &TracingSettings) -> Result<Self> {
        let mut otlp = opentelemetry_otlp::SpanExporter::builder().with_tonic().with_endpoint(endpoint.to_string());
        if endpoint.scheme() == Some(&Scheme::HTTPS) {
            let tls = ClientTlsConfig::new().timeout(HANDSHAKE_TIMEOUT);
            otlp = otlp.with_tls_config(match &settings.ca.value {
                Some(file) => {
                    let pem =
                        fs::read(file).with_context(|| format!("tracing.ca: {} cannot be read", file.display()))?;
                    tls.ca_certificate(Certificate::from_pem(pem))
                }
                None => tls.with_native_roots(),
            });
        }
        let otlp = otlp
            .build()
            .context("spans cannot be exported; check tracing.ca and the variables OTEL_EXPORTER_OTLP_…")?;
        Ok(Self { otlp, endpoint: endpoint.clone(), is_failing: AtomicBool::new(false) })
    }
}

impl SpanExporter for Exporter {
    async fn export(&self, batch: Vec<SpanData>) -> OTelSdkResult {
        let result = self.otlp.export(batch).await;
        match (&result, self.is_failing.swap(result.is_err(), Ordering::Relaxed)) {
            (Err(error), false) => {
                let help =
                    "check that a collector takes OTLP over gRPC there, usually on port 4317; nothing else is affected";
                tracing::warn!(endpoint = %self.endpoint, %error, help, "spans are not exported");
            }
            (Ok(()), true) => tracing::info!(endpoint = %self.endpoint, "spans are exported again"),
            _ => {}
        }
        result
    }

    fn set_resource(&mut self, resource: &Resource) {
        self.otlp.set_resource(resource);
    }
}
