//! The simulated database ignores no clause: it answers as PostgreSQL does, or refuses the statement.

use shakedown::prelude::*;
use shakedown::stand_ins::{Database, StandIn};

use super::database::{on_both_servers, play};
use super::starter::{completing, report};

on_both_servers!(
    a_query_without_a_table_has_a_condition,
    "1 create temp table once (n int) => 0
     1 insert into once select 4 where not exists (select 1 from once) => 1
     1 insert into once select 4 where not exists (select 1 from once) => 0
     1 select count(*) where 1 = 2 => 0
     1 select pg_try_advisory_lock(31) where 1 = 2 => 0
     2 select pg_try_advisory_lock(31) => t"
);

on_both_servers!(
    a_lock_timeout_fires_while_other_transactions_end,
    "1 select pg_advisory_lock(32) => done
     3 select 3 => 3
     2 set lock_timeout = 370 => 0
     2 select pg_advisory_lock(32) => waits
     3 select 3 => 3
     3 select 3 => 3
     2 ... => 55P03"
);

on_both_servers!(
    an_idle_or_failed_transaction_loses_its_locks,
    "2 begin; select pg_advisory_xact_lock(33); select 1 / 0 => 22012
     2 begin => 25P02
     1 begin; set local idle_in_transaction_session_timeout = 520; select pg_try_advisory_xact_lock(33) => t
     2 rollback => 0
     2 select pg_advisory_lock(33) => waits
     2 ... => done"
);

on_both_servers!(
    a_serialization_failure_precedes_a_duplicate_key,
    "1 create table logins (id int primary key) => 0
     1 begin isolation level serializable; select id from logins where id = 5 => 0
     2 begin isolation level serializable; select id from logins where id = 5 => 0
     3 begin isolation level serializable; select 3 => 3
     4 begin isolation level serializable; select id from logins => 0
     1 select count(*) from logins; insert into logins values (5); commit => 0
     2 insert into logins values (5) => 40001
     3 insert into logins values (5) => 23505
     4 insert into logins values (6) => 40001
     1 drop table logins => 0"
);

on_both_servers!(
    transaction_modes_take_effect,
    "1 create table modes (n int); insert into modes values (1) => 0
     1 begin; begin isolation level repeatable read; select n from modes => 1
     2 update modes set n = 2 => 1
     1 select n from modes => 1
     1 set transaction isolation level read committed => 25001
     1 rollback; begin read only; commit and chain => 0
     1 delete from modes => 25006
     1 rollback; set session characteristics as transaction read only => 0
     1 select n from modes for update => 25006
     1 drop table modes => 25006
     1 begin read write; drop table modes; commit => 0"
);

on_both_servers!(
    a_rollback_restores_settings,
    "2 select pg_advisory_lock(34); discard plans => done
     1 set lock_timeout = 20 => 0
     1 begin; set lock_timeout = 0; rollback => 0
     1 begin; savepoint s; set lock_timeout = 0; rollback to s; commit => 0
     1 select pg_advisory_lock(34) => 55P03
     2 begin; discard all => 25001"
);

on_both_servers!(
    foreign_keys_are_enforced,
    "1 create table teams (id int primary key) => 0
     1 create table members (id int primary key, team int references teams on delete cascade on update cascade) => 0
     1 create table desks (member int, foreign key (member) references members (id) on delete set null) => 0
     1 create table rooms (team int references teams deferrable initially deferred) => 0
     1 insert into members values (1, 1) => 23503
     1 begin; insert into rooms values (2); insert into teams values (1), (2); commit => 0
     1 insert into members values (1, 1), (2, null); insert into desks values (1) => 2
     1 update members set id = 9 where id = 1 => 23503
     1 update teams set id = 3 where id = 1; select team from members order by id => 3, null
     1 delete from teams where id = 3; select id, member from members, desks => 2 null
     1 begin; delete from teams => 0
     1 commit => 23503
     1 drop table teams => 2BP01
     1 drop table teams cascade; create table teams (id int primary key); insert into rooms values (8) => 0
     1 drop table teams, members, desks, rooms => 0"
);

on_both_servers!(
    options_of_columns_take_effect,
    "1 create temp table opts (a serial, b int generated always as identity (increment by 5 start with 20), c int, unique nulls not distinct (c)) => 0
     1 insert into opts (c) values (null), (1) returning a, b => 1 20, 2 25
     1 insert into opts (c) values (null) => 23505
     1 insert into opts (b, c) values (1, 2) => 428C9
     1 update opts set b = 1 => 428C9
     1 insert into opts (b, c) overriding system value values (1, 2) => 1
     2 select a from opts => 42P01
     1 discard temp; create temp table opts (at timestamp(0), note text default 'none') => 0
     1 insert into opts values ('2026-03-04 05:06:07.8+02', 5) returning * => 2026-03-04 05:06:08 5
     1 update opts set note = default returning note => none"
);

on_both_servers!(
    queries_group_and_order_as_in_postgresql,
    "1 create temp table pairs (id int primary key, n int); insert into pairs values (1, 5), (2, 6), (3, 7) => 0
     1 update pairs set n = 8 where id = 2 => 1
     1 select n from pairs => 5, 7, 8
     1 select id from pairs group by n => 42803
     1 select id from pairs where count(*) > 0 => 42803
     1 select n from pairs group by id order by n => 5, 7, 8
     1 select n % 2 as n from pairs group by n order by 1 => 0, 1, 1
     1 select n % 2, count(*) from pairs group by n % 2 order by 1 => 0 1, 1 2
     1 select id from pairs order by 2 => 42P10
     1 select coalesce(id, 1 / (id - 1)) from pairs where id in (1, 2.2::float8, 5000000000) => 1
     1 insert into pairs select 4, 5, 6 => 42601
     1 delete from pairs limit 1 => 42601"
);

on_both_servers!(
    values_are_converted_as_in_postgresql,
    r#"1 select '{"aa":[1,2],"z":null}'::jsonb => {"z": null, "aa": [1, 2]}
     1 select 'abcdef'::varchar(2), 'y'::bool, interval '-01:30', interval '2 HOURS' => ab t -01:30:00 02:00:00
     1 select 'soon'::timestamp => 22007"#
);

/// Asserts the answers of a script that a real server would answer differently, or that needs a restart.
async fn expect(server: &str, script: &str) -> Result<(), Failure> {
    let played = play(server, script).await?;
    assert_eq!(played.lines().collect::<Vec<_>>(), script.lines().map(str::trim).collect::<Vec<_>>());
    Ok(())
}

#[test]
#[ignore = "long"]
fn a_clause_is_refused_when_it_would_matter() {
    let script =
        "1 create table a (id int primary key, n int unique deferrable); create table b (a int references a) => 0
         1 insert into a values (1, 5), (2, 6); insert into b values (2) => 2
         1 update a set n = n + 1 => 0A000
         1 truncate a cascade => 0A000
         2 begin; insert into b values (1) => 0
         1 delete from a where id = 1 => 0A000
         2 rollback; begin; delete from a where id = 1 => 0
         1 insert into b values (1) => 0A000
         1 select id into c from a => 0A000
         1 select id from a tablesample bernoulli (1) => 0A000
         1 select n from a as c (n, id) => 0A000
         1 select xmax from a => 0A000
         1 select (select (select n)) from a => 0A000
         1 select '[]'::jsonb || '[]' => 0A000
         1 select 'infinity'::timestamp => 0A000
         1 insert into b values (2), (2) limit 1 => 0A000
         1 create table if not exists other.a (id int) => 0A000
         1 create temp table c (id int) on commit drop => 0A000
         1 set transaction snapshot '1' => 0A000
         1 set time zone 'Asia/Tokyo'; select now() > '2020-01-01 00:00:00+00' => t
         1 select now() > '2020-01-01' => 0A000";
    let test = || {
        let test = completing(move |_| expect("host=db user=me", script));
        test.with(Database::named("db")).idle(Duration::from_secs(6))
    };
    test().allow("was refused").run();
    let report = report(test().check());
    assert!(report.contains("`Postgres::named(…)` with the feature `postgres`"), "{report}");
}

#[test]
fn a_restart_keeps_constraints_but_no_temporary_or_unlogged_rows() {
    let before =
        "1 create table a (id int generated always as identity (start with 7) primary key, up int references a) => 0
         1 create temp table b (n int); discard temp; create temp table b (n int) => 0
         1 create unlogged table c (n int); insert into c values (1); insert into a (up) values (7) => 0";
    let after = "1 insert into a (up) values (7) returning id => 8
         1 insert into a (up) values (1) => 23503
         1 select n from b => 42P01
         1 select count(*) from c => 0";
    let test = completing(move |node| async move {
        for script in [before, after] {
            tokio::select! {
                biased;
                served = Database::named("db").node(node.clone()) => served?,
                played = expect("host=127.0.0.1 user=me", script) => played?,
            }
        }
        Ok(())
    });
    test.idle(Duration::from_secs(3)).run();
}
