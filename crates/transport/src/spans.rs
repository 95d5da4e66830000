//! Distributed tracing: sends a span for each sampled call to a collector.
//!
//! ```text
//!   request ─► begin ── not sampled ─► nothing more
//!                │
//!                └─► CallSpan ─► … the call … ─► end ─► queue ─► batch ─► collector
//!                                                        (separate thread)      OTLP over gRPC
//! ```
//!
//! # Contract
//!
//! - Without `--enable-distributed-tracing` there are no [`Spans`]. The only cost is one check per
//!   call.
//! - A span lasts from the headers of a call until its status is sent. For a stream, that is the
//!   whole duration of the stream. If the client disconnects before, the span ends as cancelled.
//! - The caller decides with the `traceparent` header whether a call gets a span (W3C Trace
//!   Context). Without this header, the decision is random.
//! - Calls never wait for the collector. Spans that do not fit into the queue or cannot be sent are
//!   dropped, which is logged at most once a minute.
//! - [`Spans::close`] sends the remaining spans, with a time limit.
//!
//! # Content of a span
//!
//! The same as in etcd: the name `etcdserverpb.KV/Range`, the attributes `rpc.system`,
//! `rpc.service`, `rpc.method` and `rpc.grpc.status_code`, and an error status if the server has
//! failed. A refusal that the client has caused is not a server error, as in OpenTelemetry's
//! conventions for gRPC.
//!
//! # Left out
//!
//! - *Spans within a call.* Proposals of many clients share one write and one round of messages.
//!   The metrics show how long those take.
//! - *TLS to the collector.* etcd does not support it either: a collector runs next to the member.
//! - *Metrics and logs over OTLP.* `/metrics` and the log file serve these purposes.

mod call;
mod reporting;

use std::time::Duration;

pub(crate) use call::CallSpan;
use http::HeaderMap;
use opentelemetry::propagation::{Extractor, TextMapPropagator};
use opentelemetry::trace::{Span as _, SpanBuilder, SpanKind, Tracer as _, TracerProvider as _};
use opentelemetry::{Context, KeyValue};
use opentelemetry_otlp::{
    ExporterBuildError, SpanExporter, WithExportConfig as _, WithTonicConfig as _,
};
use opentelemetry_sdk::Resource;
use opentelemetry_sdk::propagation::TraceContextPropagator;
use opentelemetry_sdk::trace::{
    BatchConfigBuilder, BatchSpanProcessor, Sampler, SdkTracer, SdkTracerProvider,
};
use reporting::Reporting;
use settings::SpansConfig;
use tonic::transport::Endpoint;
use tracing::warn;

/// Time limit for sending a batch to the collector, and for connecting to it.
const EXPORT_TIMEOUT: Duration = Duration::from_secs(5);

/// Time after which a batch is sent even if it is not full.
const BATCH_INTERVAL: Duration = Duration::from_secs(5);

/// Maximum number of spans in a batch.
const BATCH_LEN_MAX: usize = 512;

/// Maximum number of spans that wait to be sent. Further ones are dropped.
const QUEUE_LEN_MAX: usize = 2048;

/// Maximum length of a call's name for which a span is created, in bytes. All real names are
/// shorter, so invented ones cannot fill the queue.
const NAME_BYTES_MAX: usize = 128;

/// Why spans cannot be exported.
#[derive(Debug, thiserror::Error)]
pub enum SpansError {
    /// The collector's address is invalid.
    #[error("--distributed-tracing-address must be host:port, but is `{address}`")]
    Address {
        /// The configured address.
        address: String,
        /// Why it is invalid.
        #[source]
        source: tonic::transport::Error,
    },
    /// The exporter cannot be created, because of an invalid environment variable.
    #[error("cannot export spans: check the environment variables OTEL_EXPORTER_OTLP_…")]
    Exporter(#[source] ExporterBuildError),
}

/// Creates spans for calls and sends them to a collector.
#[derive(Debug)]
pub struct Spans {
    provider: SdkTracerProvider,
    tracer: SdkTracer,
    propagator: TraceContextPropagator,
}

impl Spans {
    /// Starts to export spans, using the current runtime for connections. The collector need not
    /// run yet.
    ///
    /// # Errors
    ///
    /// If the settings are invalid.
    pub fn start(config: &SpansConfig) -> Result<Spans, SpansError> {
        let exporter = Reporting::new(exporter(&config.address)?, config.address.clone());
        let batches = BatchConfigBuilder::default()
            .with_max_queue_size(QUEUE_LEN_MAX)
            .with_max_export_batch_size(BATCH_LEN_MAX)
            .with_scheduled_delay(BATCH_INTERVAL)
            .build();
        let processor = BatchSpanProcessor::builder(exporter).with_batch_config(batches).build();
        let ratio = f64::from(config.sampled_per_million) / 1e6;
        let provider = SdkTracerProvider::builder()
            .with_span_processor(processor)
            .with_sampler(Sampler::ParentBased(Box::new(Sampler::TraceIdRatioBased(ratio))))
            .with_resource(resource(config))
            .build();
        let tracer = provider.tracer("holdfast");
        Ok(Spans { provider, tracer, propagator: TraceContextPropagator::new() })
    }

    /// Begins the span of the call to `path`. `None` if the call is not sampled.
    pub fn begin(&self, path: &str, headers: &HeaderMap) -> Option<CallSpan> {
        let name = path.strip_prefix('/').filter(|name| name.len() <= NAME_BYTES_MAX)?;
        let (service, method) = name.rsplit_once('/')?;
        let parent = self.propagator.extract_with_context(&Context::new(), &Headers(headers));
        let builder = SpanBuilder::from_name(name.to_owned()).with_kind(SpanKind::Server);
        let mut span = self.tracer.build_with_context(builder, &parent);
        if !span.is_recording() {
            return None;
        }
        span.set_attributes([
            KeyValue::new("rpc.system", "grpc"),
            KeyValue::new("rpc.service", service.to_owned()),
            KeyValue::new("rpc.method", method.to_owned()),
        ]);
        Some(CallSpan::new(span))
    }

    /// Sends the remaining spans, for at most `patience`. Later calls get no spans.
    pub async fn close(&self, patience: Duration) {
        let provider = self.provider.clone();
        // This blocks until a connection on this runtime has sent the spans, so it runs on another
        // thread.
        let closing = move || provider.shutdown_with_timeout(patience);
        match tokio::task::spawn_blocking(closing).await {
            Ok(Ok(())) => {}
            Ok(Err(error)) => warn!(%error, "cannot send the last spans"),
            Err(error) => warn!(%error, "cannot send the last spans"),
        }
    }
}

fn exporter(address: &str) -> Result<SpanExporter, SpansError> {
    let endpoint = Endpoint::from_shared(format!("http://{address}"))
        .map_err(|source| SpansError::Address { address: address.to_owned(), source })?;
    let channel = endpoint.connect_timeout(EXPORT_TIMEOUT).timeout(EXPORT_TIMEOUT).connect_lazy();
    SpanExporter::builder()
        .with_tonic()
        .with_channel(channel)
        .with_timeout(EXPORT_TIMEOUT)
        .build()
        .map_err(SpansError::Exporter)
}

/// Describes this member as the source of the spans.
fn resource(config: &SpansConfig) -> Resource {
    let id = config.instance_id.clone().map(|id| KeyValue::new("service.instance.id", id));
    Resource::builder_empty()
        .with_service_name(config.service_name.clone())
        .with_attributes(id)
        .build()
}

/// The headers of a request, for extracting the caller's span.
struct Headers<'a>(&'a HeaderMap);

impl Extractor for Headers<'_> {
    fn get(&self, key: &str) -> Option<&str> {
        self.0.get(key)?.to_str().ok()
    }

    fn keys(&self) -> Vec<&str> {
        self.0.keys().map(http::HeaderName::as_str).collect()
    }
}
