//! Compose projects, as the real Compose reads them. Their one image is almost empty, and borrows `/usr` from this machine.

use std::fs;
use std::os::unix::fs::{PermissionsExt, symlink};
use std::process::Command;

use serde_json::json;

use crate::project::{Project, on_one_line, run_in_turn};

/// The anchor `base` has the keys that every service needs.
const PRELUDE: &str = "\
x-usr: &usr /usr:/usr:ro
x-code: &code ./code:/code
x-base: &base
  image: shell
  volumes: [*usr, *code]
volumes: {data: {}}
services:
";

const BANK: &str = "
  bank:
    <<: *base
    build: .
    command: python3 /code/bank.py 0.0.0.0 80 ${MODE:-right}
    working_dir: /data
    environment: {TOKEN: never-in-a-saved-run}
    entrypoint: [sh, -c, 'echo $$TOKEN; chown -R 999 . && exec setpriv --reuid 999 --clear-groups \"$$@\"', sh]
    volumes: [*usr, *code, 'data:/data']
    ports: ['8000:80']
    mem_limit: 1g
";
const TEST_OF_BANK: &str = "-- python3 -m unittest discover -s code";

pub struct Compose(pub Project);

impl Compose {
    pub fn new(services: &str) -> Compose {
        let project = Project::empty();
        project.expect("new code --tests", 0, "code/code.toml");
        fs::write(project.path("compose.yaml"), format!("{PRELUDE}{services}")).unwrap();

        let compose = Compose(project);
        compose.save_image();
        compose
    }

    fn save_image(&self) {
        let path = |name: &str| self.0.path("image").join(name);
        fs::create_dir_all(path("root/seeded")).unwrap();
        fs::write(path("root/seeded/file"), "of the image").unwrap();
        for name in ["bin", "lib", "lib64"] {
            symlink(format!("/usr/{name}"), path("root").join(name)).unwrap();
        }

        let pack = "tar -C root --sort=name --mtime=@0 -cf layer.tar . && sha256sum layer.tar";
        let hash = Command::new("sh").args(["-c", pack]).current_dir(path("")).output().unwrap().stdout;
        let rootfs = json!({"diff_ids": [format!("sha256:{}", str::from_utf8(&hash[..64]).unwrap())]});
        let config = json!({"Env": ["OF_IMAGE=1", "PATH=/usr/bin"], "Cmd": ["sleep", "infinity"]});

        let configuration = json!({"created": "2020-01-01T00:00:00Z", "os": "linux", "architecture": "amd64", "config": config, "rootfs": rootfs});
        fs::write(path("c.json"), configuration.to_string()).unwrap();
        let manifest = json!([{"Config": "c.json", "RepoTags": ["shell:latest"], "Layers": ["layer.tar"]}]);
        fs::write(path("manifest.json"), manifest.to_string()).unwrap();
    }

    pub fn write_script(&self, name: &str, text: &str) {
        let file = self.0.path(name);
        fs::create_dir_all(file.parent().unwrap()).unwrap();
        fs::write(&file, text).unwrap();
        fs::set_permissions(file, fs::Permissions::from_mode(0o755)).unwrap();
    }

    /// Like [`Project::expect`], with a cache of its own.
    #[track_caller]
    pub fn expect(&self, arguments: &str, status: i32, part: &str) -> String {
        let mut command = self.0.command(arguments);
        command.env("SHAKEDOWN_IMAGES", "image").env("XDG_CACHE_HOME", self.0.path("cache"));
        // An image that the archive lacks must not be looked for in an engine of this machine.
        command.env("DOCKER_HOST", "unix:///dev/null").env("CONTAINER_HOST", "unix:///dev/null");

        let output = run_in_turn(&mut command);
        let line = on_one_line(&output);
        assert!(output.status.code() == Some(status) && line.contains(part), "{arguments}: {}\n{line}", output.status);
        line
    }

    pub fn has_in_runs(&self, text: &str) -> bool {
        Command::new("grep").args(["-rqF", text]).arg(self.0.path("results")).status().unwrap().success()
    }
}

#[test]
#[ignore = "needs Python, Compose and namespaces"]
fn a_failure_of_a_project_shrinks_stops_and_is_kept() {
    let project = Compose::new(BANK);
    fs::write(project.0.path(".env"), "MODE=torn").unwrap();
    let run = format!("run --system compose.yaml --seed 0 --faults kill {TEST_OF_BANK}");
    let output = project.expect(&run, 1, "renamed data/next.json to data/accounts.json");
    assert!(output.contains("have no effect: mem_limit (bank)") && output.contains("!= 1000"), "{output}");

    let shrunk = format!("{}-shrunk", project.0.run());
    assert!(project.0.read(&format!("{shrunk}/servers/versions.txt")).contains("the image shell, sha256:"));
    assert!(project.has_in_runs("$TOKEN") && !project.has_in_runs("never-in-a-saved-run"));

    project.expect(&format!("replay {shrunk}"), 1, "byte for byte");
    project.expect(&format!("replay {shrunk} --stop-at 1ms --exec=cat<$ROOT/seeded/file"), 0, "of the image");
    project.expect(&format!("keep {shrunk}"), 0, "shakedown-regressions");

    fs::remove_dir_all(project.0.path("cache/shakedown/named")).unwrap();
    project.expect(&format!("replay {shrunk}"), 2, &format!("add: --system compose.yaml {TEST_OF_BANK}"));
    project.expect(&format!("replay {shrunk} --system compose.yaml"), 2, "a program that you have not named");
    project.expect(&format!("replay {shrunk} --system compose.yaml {TEST_OF_BANK}"), 1, "byte for byte");

    fs::remove_file(project.0.path(".env")).unwrap();
    with_syncs(&project);
    project.expect(&format!("run --system compose.yaml --seed 0 --time 1s {TEST_OF_BANK}"), 0, "PASSED");
}

/// The last step of the tutorial.
fn with_syncs(project: &Compose) {
    let rename = "Path(\"next.json\").replace(FILE)";
    let code = project.0.read("code/bank.py").replace("import json", "import json, os");
    fs::write(project.0.path("code/bank.py"), code.replace(rename, &format!("os.sync(); {rename}; os.sync()")))
        .unwrap();
}

/// It syncs a file of its own, so that it meets power losses, but not the accounts.
fn with_careless_disk(project: &Compose) {
    let code = project.0.read("code/bank.py").replace("import json", "import json, os");
    let sync = "os.fsync(os.open('log', os.O_CREAT | os.O_RDWR)); Path(\"next.json\").write_text";
    fs::write(project.0.path("code/bank.py"), code.replace("Path(\"next.json\").write_text", sync)).unwrap();
}

#[test]
#[ignore = "needs Python, Compose and namespaces"]
fn a_volume_loses_what_was_not_synced() {
    let project = Compose::new(BANK);
    with_careless_disk(&project);
    project.expect(
        &format!("run --system compose.yaml --seed 0 --faults power-loss --keep none {TEST_OF_BANK}"),
        1,
        "failed test",
    );

    let system = "simulate = true\nnodes = 1\n[node]\nvolumes = ['/var/lib/bank']\n\
        start = ['sh', '-c', 'cd /var/lib/bank && exec python3 {here}/bank.py 0.0.0.0 8000 right']\n\
        [tests.suite]\nrun = ['python3', '-m', 'unittest']\nmay_fail = true\n";
    fs::write(project.0.path("code/code.toml"), system).unwrap();
    project.expect("run --system code/code.toml --seed 0 --faults power-loss --keep none", 1, "failed test");
    project.expect("run --system code/code.toml --simulate=false", 2, "only in simulated time");
    assert!(!std::path::Path::new("/var/lib/bank").exists());

    fs::write(project.0.path("code/code.toml"), system.replace("&& exec", "&& chown 999 . && exec")).unwrap();
    project.expect("run --system code/code.toml --seed 0", 2, "A simulated node has one user");
}

#[test]
#[ignore = "needs Python, Compose and namespaces"]
fn a_sync_beside_the_volume_is_named_and_does_not_protect_it() {
    let project = Compose::new(BANK);
    with_careless_disk(&project);
    let code = project.0.read("code/bank.py");
    let syncs_cache = "f = os.open('/cache', os.O_CREAT | os.O_RDWR); os.write(f, b'x'); os.fsync(f); os.fsync(";
    fs::write(project.0.path("code/bank.py"), code.replace("os.fsync(", syncs_cache)).unwrap();

    let run = "run --system compose.yaml --seed 0 --keep none";
    project.expect(&format!("{run} --faults power-loss {TEST_OF_BANK}"), 1, "failed test");
    project.expect(&format!("{run} --faults kill --time 1s {TEST_OF_BANK}"), 0, "no power loss reaches /cache");
}

#[test]
#[ignore = "needs Python, Compose and namespaces"]
fn an_erasure_spares_the_service_that_only_runs_tests() {
    let project = Compose::new(
        "
  client: {<<: *base, depends_on: [store]}
  store:
    <<: *base
    command: sh -c '[ -e id ] || date +%s%N >id; exec python3 -m http.server 80'
    working_dir: /data
    expose: [80]
",
    );
    project.write_script(
        "code/check",
        "#!/bin/sh -e
        python3 -c 'from urllib.request import *; print(urlopen(\"http://store/id\", timeout=3).read())' >/now
        [ -e /first ] || cp /now /first
        cmp /first /now",
    );
    let system = "compose = 'compose.yaml'\n[tests.same]\nservice = 'client'\nrun = ['/code/check']\nmay_fail = true";
    fs::write(project.0.path("system.toml"), system).unwrap();

    let output = project.expect("run --system system.toml --seed 0 --faults kill --time 1s", 0, "PASSED");
    assert!(!output.contains("lost data"), "{output}");

    // What the client itself prepares at its start is no data that the test has missed.
    let prepares = "services: {client: {command: sh -c 'rm -f /first; exec sleep infinity'}}";
    fs::write(project.0.path("prepares.yaml"), prepares).unwrap();
    fs::write(project.0.path("system.toml"), system.replace("'compose.yaml'", "['compose.yaml', 'prepares.yaml']"))
        .unwrap();
    project.expect("run --system system.toml --seed 0 --faults kill --time 1s", 0, "lost data was not judged");
}

#[test]
#[ignore = "needs Python, Compose and namespaces"]
fn only_built_services_lose_power_by_default() {
    let project = Compose::new(&format!("{BANK}\n  stock: {{image: shell, volumes: [*usr]}}"));
    with_syncs(&project);
    let power_losses = || {
        project.expect(&format!("run --system compose.yaml --seed 4 --time 1s --keep all {TEST_OF_BANK}"), 0, "PASSED");
        let plan: serde_json::Value =
            serde_json::from_str(&project.0.read(&format!("{}/plan.json", project.0.run()))).unwrap();
        plan["faults"].to_string().contains("power-loss")
    };

    assert!(power_losses());
    fs::write(project.0.path("compose.override.yaml"), "services: {bank: {build: !reset null}}").unwrap();
    assert!(!power_losses());
}

#[test]
#[ignore = "needs Python, Compose and namespaces"]
fn services_start_in_order_and_find_their_files_and_each_other() {
    let project = Compose::new(
        "
  prepare_data:
    <<: *base
    command: sh -c 'sleep 9; echo prepared >/out/page; echo changed >/code/bank.py'
    volumes: [*usr, *code, 'data:/out']
  web:
    <<: *base
    command: sh -c 'grep changed /code/bank.py && (sleep 20; touch /healthy) & exec python3 -m http.server -d /www 80'
    volumes: [*usr, *code, 'data:/www', /seeded]
    depends_on: {prepare_data: {condition: service_completed_successfully}}
    healthcheck: {test: [CMD, test, -e, /healthy, -a, -s, /seeded/file]}
    networks: {default: {aliases: [www.example]}}
    ports: ['8080:80']
  early:
    <<: *base
    command: sh -c '[ -e /tried ] || { touch /tried; exit 3; }'
    restart: on-failure
  proxy:
    <<: *base
    command: sh -c 'python3 /code/get.py www.example:80/page >page && env >env && exec python3 -m http.server 81'
    working_dir: /missing
    environment: {PRICE: '$$5 {dir}'}
    depends_on: {web: {condition: service_healthy}}
    deploy: {replicas: 2}
    ports: ['9000-9001:81']
",
    );
    let get =
        "import sys, urllib.request\nprint(urllib.request.urlopen('http://' + sys.argv[1], timeout=3).read().decode())";
    project.write_script("code/get.py", get);
    project.write_script(
        "test",
        "#!/bin/sh -ex
        python3 code/get.py localhost:9000/page | grep prepared
        python3 code/get.py localhost:9001/env >env
        grep -x HOSTNAME=proxy2 env; grep -xF 'PRICE=$5 {dir}' env; grep OF_IMAGE env
        ! grep SHAKEDOWN_IMAGES env",
    );

    project.expect("run --system compose.yaml --seed 0 --faults kill --time 1s -- ./test", 0, "PASSED");
    assert!(project.0.read("code/bank.py").contains("A bank"));
    let unpublished = "run --system compose.yaml --seed 0 -- python3 code/get.py localhost:80";
    project.expect(unpublished, 2, "the services publish 8080 (web), 9000 (proxy1), 9001 (proxy2)");
}

#[test]
#[ignore = "needs Python, Compose and namespaces"]
fn templates_run_in_their_container_once_the_setup_is_complete() {
    let client = r#"
  client:
    <<: *base
    command: [sh, -c, 'sleep 20; touch /ready; echo {\"antithesis_setup\":{}} >$$ANTITHESIS_OUTPUT_DIR/sdk.jsonl; exec sleep 9999']
    environment: {BANK_URL: 'http://bank'}
    volumes: [*usr, *code, './main:/opt/antithesis/test/v1/main']
"#;
    let project = Compose::new(&format!("{BANK}{client}"));
    let suite = "python3 -m unittest discover -s /code";
    project.write_script("main/first_check", "#!/bin/sh\n[ -e /ready ] || touch /too-early");
    project.write_script("main/serial_driver_suite", &format!("#!/bin/sh\n{suite}; exit 0"));
    project.write_script("main/eventually_suite", &format!("#!/bin/sh\n[ ! -e /too-early ] && {suite}"));

    let run = "run --system compose.yaml --seed 0 --keep none";
    let output = project.expect(&format!("{run} --faults kill:client --time 1s"), 0, "PASSED");
    assert!(output.contains("client only runs tests"), "{output}");

    fs::write(project.0.path(".env"), "MODE=torn").unwrap();
    project.expect(&format!("{run} --faults kill"), 1, "failed test: main/eventually_suite");
}

#[test]
#[ignore = "needs Python, Compose and namespaces"]
fn a_system_file_adds_to_a_compose_file() {
    let project = Compose::new(BANK);
    project.expect(&format!("new --compose compose.yaml {TEST_OF_BANK}"), 0, "run --system ./shakedown.toml");

    let additions = "[roles.bank]\nenv.BANK_URL = 'http://localhost:{port}'\n\
        [tests.inside]\nservice = 'bank'\nrun = ['sh', '-c', 'cd /code; python3 -m unittest && cat /data/missing']\nwhen = 'finally'";
    fs::write(project.0.path("shakedown.toml"), project.0.read("shakedown.toml") + additions).unwrap();
    project.expect("run --system shakedown.toml --seed 0 --faults none --time 20ms", 1, "/data/missing: No such file");
}

#[test]
#[ignore = "needs Compose and namespaces"]
fn what_cannot_work_is_refused_with_its_reason() {
    for (keys, message) in [
        ("image: shell, devices: [/dev/fuse]", "the service a: `devices` can't work"),
        ("image: shell, volumes: ['/var/run/docker.sock:/s']", "no container engine takes part"),
        ("image: shell, network_mode: host", "each service is a machine of its own"),
        ("image: shell, post_start: [{command: date}]", "`post_start` can't work"),
        ("image: 'other:1'", "docker compose -f compose.yaml pull a # other:1"),
        ("build: .", "docker compose -f compose.yaml build a"),
        ("image: shell, imag: 1", "Compose can't read it"),
        ("<<: *base, command: [missing]", "a exited before the tests began"),
    ] {
        Compose::new(&format!("  a: {{{keys}}}")).expect("run --system compose.yaml --seed 0 -- true", 2, message);
    }

    let project = Compose::new(BANK);
    project.expect("run --system compose.yaml", 2, "nothing would test it");
    project.expect("run --system compose.yaml --seed 0 --time 1s -- true", 3, "does not become a node");
    project.expect("compare compose.yaml", 2, "only in simulated time");
    project.expect("run -- pytest", 2, "run --system compose.yaml -- pytest");
    project.expect("ci github -- --system compose.yaml -- pytest", 0, "docker compose -f compose.yaml build");
}

#[test]
#[ignore = "needs Python, Compose and namespaces"]
fn a_worker_that_gives_up_after_a_fault_fails_the_run() {
    let project =
        Compose::new(&format!("{BANK}  worker: {{<<: *base, command: python3 /code/work.py, depends_on: [bank]}}"));
    let work = "import socket, time\nwhile socket.socket().connect_ex(('bank', 80)) == 0: time.sleep(0.05)";
    project.write_script("code/work.py", work);

    let run = format!("run --system compose.yaml --seed 0 --faults kill:bank --keep none {TEST_OF_BANK}");
    project.expect(&run, 1, "worker exited");
}
