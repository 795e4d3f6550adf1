//! Roles, and operations and rules of the user's own: the shop of `shakedown new --service`.

use crate::project::Project;

const RUN: &str = "run --system shop/shop.toml --seed 0 --time 3s --operations 60";

fn shop() -> Project {
    let project = Project::empty();
    project.expect("new --service shop", 0, "shop/shop.toml");
    let project =
        project.in_real_time("shop/shop.toml").edit("shop/shop.toml", "roles.db", "fault_ms = 1000\nroles.db");

    // Debian's Python has Debian's psycopg2.
    project.edit("shop/shop.toml", "\"python3\"", "\"/usr/bin/python3\"").edit(
        "shop/shop.toml",
        "\"python3\"",
        "\"/usr/bin/python3\"",
    )
}

#[test]
#[ignore = "needs PostgreSQL and psycopg2"]
fn the_racy_shop_oversells_and_the_right_one_does_not() {
    let shop =
        shop().edit("shop/shop.py", "    if sql.rowcount", "    __import__('time').sleep(0.01)\n    if sql.rowcount");
    shop.expect(&format!("{RUN} --mode racy --keep-data"), 1, "6 of 5 seats were sold");

    let file = |name: &str| format!("{}/servers/{name}", shop.run());
    assert!(shop.read(&file("versions.txt")).contains("postgres (PostgreSQL)"));
    assert!(shop.read(&file("db.configuration.txt")).contains("isolation = 'read committed'"));
    assert!(shop.read(&file("db.log")).contains("automatic recovery in progress"));
    assert!(shop.path(&file("db.data.tar.gz")).metadata().unwrap().len() > 100_000);

    shop.expect(&format!("{RUN} --mode right"), 0, "PASSED");
}

#[test]
#[ignore = "needs PostgreSQL and psycopg2"]
fn a_final_rule_finds_lost_tickets() {
    let shop = shop().edit("shop/migrations/1_tickets.sql", "TABLE", "UNLOGGED TABLE");
    let shop =
        shop.edit("shop/shop.toml", "fault_ms", "converge_ms = 0\nfault_ms").edit("shop/client.py", "<= 5", "< 99");
    shop.expect_loss(&format!("{RUN} --mode right --faults crash:db"), "every sold ticket is stored");
}

#[test]
#[ignore = "needs PostgreSQL and psycopg2"]
fn only_a_policy_for_restarts_allows_exits() {
    let run = format!("{RUN} --mode right --faults crash:db");
    let shop = shop().edit("shop/shop.py", "status, answer = 500,", "os._exit(1),");
    shop.expect(&run, 0, "`restart` started a server again");
    shop.edit("shop/shop.toml", "on-failure", "never").expect(&run, 1, "exited");
}

#[test]
#[ignore = "needs PostgreSQL and psycopg2"]
fn rules_that_judge_nothing_give_no_pass() {
    for (old, new, status, message) in [
        ("most >= 5", "most > 5", 3, "no run reached the coverage point `a show is sold out`"),
        ("\"holds\": most <= 5", "\"ok\": most <= 5", 2, "missing field `holds`"),
        ("[{\"type\": \"list\"}]", "[]", 3, "had no reads to judge"),
        ("\"type\": \"reserve\"", "\"type\": \"draw\"", 2, "the type draw is reserved"),
    ] {
        shop().edit("shop/client.py", old, new).expect(&format!("{RUN} --mode right --faults none"), status, message);
    }
}

#[test]
fn mistakes_in_roles_are_named() {
    for (old, new, message) in [
        ("role = \"app\"", "", "[client] lacks the `role`"),
        ("kill:app", "kill:ap", "there is no role \"ap\""),
        ("kill:app", "loss:app", "loss can't aim at a role"),
        ("count = 2", "after = [\"app\"]", "makes the role app wait for itself"),
        ("count = 2", "count = 0", "the role app: count is 0"),
        ("= \"migrations\"", "= \"schema\"", "can't read migrations from"),
        ("fault_ms", "nodes = 3\nfault_ms", "with [roles], leave out"),
    ] {
        shop().edit("shop/shop.toml", old, new).expect(RUN, 2, message);
    }
}
