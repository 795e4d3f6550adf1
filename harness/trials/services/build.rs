//! Generates the client and the server of the gRPC service.

use tonic_build::manual::{Builder, Method, Service};

fn main() {
    let method = |name, route, input| {
        let method = Method::builder().name(name).route_name(route).codec_path("tonic_prost::ProstCodec");
        method.input_type(input).output_type("crate::ledger::Value").build()
    };
    let service = Service::builder()
        .package("ledger")
        .name("Ledger")
        .method(method("read", "Read", "crate::ledger::Key"))
        .method(method("write", "Write", "crate::ledger::Change"))
        .build();
    Builder::new().compile(&[service]);
}
