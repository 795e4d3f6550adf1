// The context of the examples of `Test`. The package `shakedown` depends on this one, so its paths are rebuilt here.

pub mod shakedown {
    pub use shakedown_engine::*;
    pub use shakedown_workloads as workloads;

    pub mod prelude {
        pub use std::time::Duration;

        pub use shakedown_checkers::Level::*;
        pub use shakedown_system::{Address, Client, Failure, FaultName, Node, System};
        pub use shakedown_workloads::{Invoke, Kv, Outcome};
    }
}

include!("example.rs");
