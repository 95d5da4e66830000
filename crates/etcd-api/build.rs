//! Generates messages, clients and servers from `proto/` at the top of the workspace.

use std::error::Error;
use std::path::Path;

use prost_build::{Service, ServiceGenerator};
use protox::prost_reflect::prost::Message;

const PROTO: &str = "../../proto";

const FILES: [&str; 16] = [
    "authpb/auth.proto",
    "etcdserverpb/auth.proto",
    "etcdserverpb/cluster.proto",
    "etcdserverpb/kv.proto",
    "etcdserverpb/lease.proto",
    "etcdserverpb/maintenance.proto",
    "etcdserverpb/watch.proto",
    "grpc/health/v1/health.proto",
    "holdfast/v1/admission.proto",
    "holdfast/v1/backups.proto",
    "holdfast/v1/checks.proto",
    "holdfast/v1/following.proto",
    "holdfast/v1/inspection.proto",
    "holdfast/v1/usage.proto",
    "v3electionpb/v3election.proto",
    "v3lockpb/v3lock.proto",
];

/// Services whose responses have the type `crate::Encoded` in the server's trait.
const ENCODED_SERVICES: [&str; 2] = ["KV", "Watch"];

/// Another response with that type, because it has a value.
const ENCODED_RESPONSE: &str = ".v3electionpb.LeaderResponse";

/// The method whose requests have the type `crate::Undecoded` in the server's trait.
const UNDECODED_METHOD: &str = "Txn";

/// Generates a standard client and a server with our codec for each service.
struct Services {
    clients: Box<dyn ServiceGenerator>,
    servers: Box<dyn ServiceGenerator>,
}

impl ServiceGenerator for Services {
    fn generate(&mut self, service: Service, buf: &mut String) {
        self.clients.generate(service.clone(), buf);
        let mut service = service;
        if service.package == "etcdserverpb" && ENCODED_SERVICES.contains(&&*service.proto_name) {
            for method in &mut service.methods {
                method.output_type = "crate::Encoded".to_owned();
                if method.proto_name == UNDECODED_METHOD {
                    method.input_type = "crate::Undecoded".to_owned();
                }
            }
        }
        for method in &mut service.methods {
            if method.output_proto_type == ENCODED_RESPONSE {
                method.output_type = "crate::Encoded".to_owned();
            }
        }
        self.servers.generate(service, buf);
    }
}

fn main() -> Result<(), Box<dyn Error>> {
    println!("cargo:rerun-if-changed={PROTO}");
    let descriptors = protox::compile(FILES, [Path::new(PROTO)])?;
    // For the JSON gateway, which needs no comments.
    let mut names = descriptors.clone();
    names.file.iter_mut().for_each(|file| file.source_code_info = None);
    let directory = std::env::var("OUT_DIR")?;
    std::fs::write(Path::new(&directory).join("descriptors"), names.encode_to_vec())?;
    let clients = tonic_prost_build::configure()
        .build_server(false)
        .build_transport(false)
        .service_generator();
    let servers = tonic_prost_build::configure()
        .build_client(false)
        .build_transport(false)
        .codec_path("crate::Codec")
        .service_generator();
    tonic_prost_build::Config::new()
        .bytes(["."])
        .service_generator(Box::new(Services { clients, servers }))
        .compile_fds(descriptors)?;
    Ok(())
}
