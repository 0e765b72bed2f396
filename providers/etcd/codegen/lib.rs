//! The part of `tonic-prost-build` that the build script of `etcd-client` calls, implemented with `protox`.
//!
//! The original runs `protoc`, which every user would have to install. The workspace manifest substitutes this crate
//! with `[patch]`, which `cargo install` honours too. The tests against a real etcd exercise the generated code.

use std::io;

use tonic_build::{CodeGenBuilder, manual};

/// Options of the code generator.
#[derive(Debug, Clone, Copy)]
pub struct Builder {
    build_server: bool,
}

/// Returns the default options: generate clients and servers.
pub fn configure() -> Builder {
    Builder { build_server: true }
}

impl Builder {
    /// Sets whether servers are generated.
    #[must_use]
    pub fn build_server(self, build_server: bool) -> Self {
        Self { build_server }
    }

    /// Writes one Rust file per protobuf package to `OUT_DIR`.
    pub fn compile_protos(self, files: &[&str], includes: &[&str]) -> io::Result<()> {
        let descriptors = protox::compile(files, includes).map_err(io::Error::other)?;
        prost_build::Config::new().service_generator(Box::new(self)).compile_fds(descriptors)
    }
}

impl prost_build::ServiceGenerator for Builder {
    fn generate(&mut self, proto: prost_build::Service, code: &mut String) {
        let service = Service { methods: proto.methods.iter().map(method).collect(), proto };
        let generator = CodeGenBuilder::new();
        code.push_str(&generator.generate_client(&service, "super").to_string());
        if self.build_server {
            code.push_str(&generator.generate_server(&service, "super").to_string());
        }
    }
}

/// Unlike [`manual::Service`], this keeps the Rust name (`Kv`) apart from the name in routes (`KV`).
struct Service {
    proto: prost_build::Service,
    methods: Vec<manual::Method>,
}

impl tonic_build::Service for Service {
    type Comment = String;
    type Method = manual::Method;

    fn name(&self) -> &str {
        &self.proto.name
    }

    fn package(&self) -> &str {
        &self.proto.package
    }

    fn identifier(&self) -> &str {
        &self.proto.proto_name
    }

    fn methods(&self) -> &[manual::Method] {
        &self.methods
    }

    fn comment(&self) -> &[String] {
        &[]
    }
}

fn method(method: &prost_build::Method) -> manual::Method {
    let mut builder = manual::Method::builder()
        .name(&method.name)
        .route_name(&method.proto_name)
        .input_type(format!("super::{}", method.input_type))
        .output_type(format!("super::{}", method.output_type))
        .codec_path("tonic_prost::ProstCodec");
    if method.client_streaming {
        builder = builder.client_streaming();
    }
    if method.server_streaming {
        builder = builder.server_streaming();
    }
    builder.build()
}
