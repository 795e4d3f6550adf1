//! An axum service with a pool of connections to Redis.

use services::catalog::Catalog;
use shakedown::prelude::*;
use shakedown::stand_ins::Cache;

use crate::customer::Customer;

#[derive(Clone)]
struct Catalogs {
    is_atomic: bool,
}

impl System for Catalogs {
    type Client = Customer;

    fn node(&self, _: Node) -> impl Future<Output = Result<(), Failure>> + 'static {
        let catalog = Catalog::new("redis://cache", self.is_atomic);
        async { Ok(catalog.serve().await?) }
    }

    fn client(&self, client: Client) -> Customer {
        Customer::new(client)
    }
}

fn test_of(is_atomic: bool) -> Test<Catalogs, Kv> {
    let test = shakedown::test(Catalogs { is_atomic }).nodes(2).with(Cache::named("cache").durable());
    test.workload(Kv::default()).claim(Linearizable)
}

#[test]
fn a_catalog_that_watches_the_price_is_linearizable() {
    crate::repeats(200, test_of(true));
}

#[test]
fn a_catalog_that_does_not_watch_the_price_loses_changes() {
    let failure = test_of(false).check().expect_err("two nodes change the same price");
    assert!(failure.to_string().contains("linearizable is broken"), "{failure}");
}
