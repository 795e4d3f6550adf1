//! Test suites as projects have them: they call Compose, are services themselves, and follow a migration.

use std::fs;

use super::containers::web;

const RUN: &str = "run --system compose.yaml --seed 0 --time 1s --keep none";

#[test]
#[ignore = "needs Python, Compose and namespaces"]
fn the_compose_of_a_test_acts_on_the_nodes() {
    let project = web("echo start >>/www/starts; echo \"it's up\"", "");
    project.write_script(
        "test",
        r#"#!/bin/sh -ex
        get() { curl -fsS -m 3 localhost:8000/$1; }
        echo seeded | docker compose exec -T -w /www web sh -c 'cat >page'
        [ "$(docker-compose run --rm -e FILE=page web sh -c 'cat /www/$FILE')" = seeded ]
        docker compose exec web sh -c 'exit 7' || [ $? = 7 ]
        docker compose logs web | grep "web-1  | it's up"
        docker compose down 2>&1 | grep 'only `compose` with exec'

        starts=$(get starts | wc -l)
        docker compose stop web
        if get page || docker compose exec web true; then exit 1; fi
        docker compose start web
        sleep 1
        docker compose restart
        sleep 1
        [ $(get starts | wc -l) = $((starts + 2)) ]
        docker compose stop web"#,
    );
    let system = "compose = 'compose.yaml'\n[tests.calls]\nrun = ['./test']\nwhen = 'once'\n\
        [tests.check]\nrun = ['sh', '-c', 'sleep 1; curl -f localhost:8000/page']\nwhen = 'finally'";
    fs::write(project.0.path("system.toml"), system).unwrap();

    project.expect("run --system system.toml --seed 0 --faults none", 0, "PASSED");
}

#[test]
#[ignore = "needs Python, Compose and namespaces"]
fn a_suite_may_be_a_service_and_follow_a_migration() {
    let project = web("true", "  tests: {<<: *base, depends_on: [web], command: curl -fsS -m 3 web/migrated}");

    project.expect(RUN, 2, "-- docker compose run tests");
    project.expect(&format!("{RUN} -- docker compose run tests"), 2, "never succeeded");

    fs::write(project.0.path("compose.override.yaml"), "services: {tests: {profiles: [testing]}}").unwrap();
    let migration = "docker compose exec web mkdir /www/migrated";
    let command = format!("-- {migration} --then docker compose run --rm tests");
    project.expect(&format!("{RUN} --faults kill {command}"), 0, "PASSED");

    project.expect(&format!("new --compose compose.yaml {command}"), 0, "shakedown.toml");
    project.expect("run --system shakedown.toml --seed 0 --time 1s --faults kill", 0, "PASSED");
}

#[test]
#[ignore = "needs Python, Compose and namespaces"]
fn a_mistake_of_the_suite_is_no_failure_of_the_service() {
    let project = web("true", "");
    project.write_script("test", "#!/bin/sh -e\ncurl -fsS -m 3 localhost:8000\ndocker compose exec web mkdir /alice");
    project.expect(&format!("{RUN} --faults kill -- ./test"), 2, "in each start but the first");

    let system = "compose = 'compose.yaml'\n[tests.get]\nrun = ['curl', '-f', 'localhost:8000']\nmay_fail = true\n\
        [tests.check]\nrun = ['python3', '-c', 'import not_installed']\nwhen = 'finally'";
    fs::write(project.0.path("system.toml"), system).unwrap();
    project.expect("run --system system.toml --seed 0 --time 1s --faults kill", 2, "also without faults");
}

#[test]
#[ignore = "needs Python, Compose and namespaces"]
fn an_image_that_is_older_than_its_sources_is_named() {
    let run = format!("{RUN} --faults none -- curl -f localhost:8000");
    let output = web("true", "    build: ./code").expect(&run, 0, "PASSED");
    assert!(!output.contains("older"), "the container has these sources: {output}");

    let project = web("true", "    build: ./sources");
    project.write_script("sources/main.go", "package main");
    project.expect(&run, 0, "the image of web is older than its source main.go");
}

#[test]
#[ignore = "needs Python, Compose and namespaces"]
fn a_crash_under_the_stop_of_a_test_fails_the_run() {
    let keys = "  worker: {<<: *base, restart: always, command: [sh, -c, 'trap \"kill -SEGV $$$$\" TERM; sleep infinity & wait']}";
    let project = web("true", keys);
    project.write_script("test", "#!/bin/sh -e\ndocker compose exec web true\ndocker compose restart worker");

    project.expect(&format!("{RUN} --faults none -- ./test"), 1, "worker exited after SIGTERM");
}
