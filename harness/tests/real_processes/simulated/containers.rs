//! A service gets what Docker gives it, and no more excuses than its faults explain.

use std::fs;

use super::compose::Compose;

/// It serves the folder `/www`, after a script in place of `SCRIPT`.
const WEB: &str = "
  web:
    <<: *base
    command: [sh, -ec, 'mkdir -p /www; SCRIPT; exec python3 -S -m http.server -d /www 80']
    ports: ['8000:80']
";
const RUN: &str = "run --system compose.yaml --seed 0 --time 1s";
const GET: &str = "-- curl -fsS -m 3 localhost:8000/";

/// `keys` continue those of the service.
pub fn web(script: &str, keys: &str) -> Compose {
    Compose::new(&format!("{}{keys}", WEB.replace("SCRIPT", &script.replace('$', "$$").replace('\'', "''"))))
}

#[test]
#[ignore = "needs Python, Compose and namespaces"]
fn each_start_finds_its_tmpfs_empty_and_its_mounts_in_place() {
    let keys = "    tmpfs: [/run]\n    secrets: [key]\nsecrets: {key: {environment: KEY}}";
    let project = web("mkdir /run/lock /dev/shm/lock; grep -qx from-dotenv /run/secrets/key", keys);
    fs::write(project.0.path(".env"), "KEY=from-dotenv").unwrap();

    project.expect(&format!("{RUN} --faults kill {GET}"), 0, "PASSED");
}

#[test]
#[ignore = "needs Python, Compose and namespaces"]
fn a_container_has_its_own_names_and_processes() {
    let keys = "    entrypoint: []
    configs: [{source: check, target: /check, mode: 0755}]
    networks: [front]
    extra_hosts: ['app.test:127.0.0.1']
    depends_on: [near, far]
  near: {<<: *base, restart: always, networks: {front: {aliases: [db]}}}
  far: {<<: *base, restart: always, networks: {back: {aliases: [db]}}}
networks: {front: {}, back: {}}
configs: {check: {content: \"#!/bin/sh\\nexec python3 /code/check.py\"}}";
    let project = web("/check; ln -s /proc/1/fd/1 /log; echo through-process-1 >/log", keys);
    project.write_script(
        "code/check.py",
        r#"import glob, os, socket
near = socket.gethostbyname("near")
assert socket.gethostbyname_ex("db")[2] == [near]
assert socket.gethostbyname("app.test") == "127.0.0.1"
assert open("/etc/hostname").read() == "web\n"
assert not any("sleep" in open(file).read() for file in glob.glob("/proc/[0-9]*/comm"))
assert str(os.getpid()) in os.listdir("/proc")
assert "mkdir -p /www" in open("/proc/1/cmdline").read()

def ask(name):
    server = socket.socket(type=socket.SOCK_DGRAM)
    server.sendto(b"id\1\0\0\1\0\0\0\0\0\0" + bytes([len(name)]) + name + b"\0\0\1\0\1", ("127.0.0.11", 53))
    return server.recv(512)

assert ask(b"db").endswith(socket.inet_aton(near))
assert ask(b"nobody")[3] & 15 == 3
"#,
    );

    project.expect(&format!("{RUN} --faults none --keep all {GET}"), 0, "PASSED");
    assert!(project.has_in_runs("through-process-1"));
}

#[test]
#[ignore = "needs Python, Compose and namespaces"]
fn calls_have_their_effects_and_long_work_is_no_busy_loop() {
    let project = web("python3 /code/check.py | cmp - /code/bank.py", "");
    project.write_script(
        "code/check.py",
        r#"import os, time
open("/a", "w").close()
for change in (lambda: os.chown("/a", 999, 999), lambda: os.link("/a", "/b"), lambda: os.rename("/b", "/c")):
    before = os.stat("/a").st_ctime
    time.sleep(1)
    change()
    assert os.stat("/a").st_ctime > before

began = time.monotonic()
while time.monotonic() < began + 3:
    pass
os.sendfile(1, os.open("/code/bank.py", os.O_RDONLY), 0, 1 << 20)
"#,
    );

    project.expect(&format!("{RUN} --faults none {GET}"), 0, "PASSED");
}

#[test]
#[ignore = "needs Python, Compose and namespaces"]
fn a_job_that_nobody_awaits_ends_before_the_faults() {
    let project = web("true", "  seed: {<<: *base, command: sleep 12}");
    project.expect(&format!("{RUN} --faults kill:web {GET}"), 0, "PASSED");
}

#[test]
#[ignore = "needs Python, Compose and namespaces"]
fn a_policy_for_restarts_hides_no_bug() {
    let worker = |policy: &str, script: &str| {
        web("true", &format!("  worker: {{<<: *base, restart: '{policy}', command: [sh, -c, '{script}']}}"))
    };
    let needs_three_starts = "echo >>/starts; [ $$(($$(wc -l </starts) % 3)) = 1 ] && exec sleep 9999";

    for (project, faults, status, words) in [
        (worker("always", "sleep 1; mkdir /lock && exec sleep 9999"), "kill:worker", 1, "worker does not stay up"),
        (worker("always", "sleep 5.1; kill -SEGV $$$$"), "none", 1, "excuses no crash"),
        (worker("always", "sleep 5.1; exit 3"), "none", 1, "only under or after a fault"),
        (worker("always", "sleep 5.1"), "none", 0, "started a server again"),
        (worker("on-failure:1", needs_three_starts), "kill:worker", 1, "the limit of `restart`"),
        (worker("on-failure", needs_three_starts), "kill:worker", 0, "started a server again"),
    ] {
        project.expect(&format!("{RUN} --faults {faults} --keep none {GET}"), status, words);
    }
}

#[test]
#[ignore = "needs Python, Compose and namespaces"]
fn the_summary_names_dead_threads_and_excused_failures() {
    let project = web("python3 -S -c 'import threading; threading.Thread(target=lambda: 1 / 0).start()'", "");

    let output = project.expect(&format!("{RUN} --faults kill {GET}"), 0, "web: Exception in thread");
    assert!(output.contains("which `may_fail` allows") && output.contains("curl failed (exit status"), "{output}");
}

#[test]
#[ignore = "needs Python, Compose and namespaces"]
fn a_built_service_that_never_syncs_its_volume_loses_power_by_default() {
    let project = Compose::new(
        "  store: {<<: *base, build: ., command: python3 -S /code/store.py, volumes: [*usr, *code, 'data:/data'], ports: ['8000:80']}",
    );
    project.write_script(
        "code/store.py",
        r#"import socket
server = socket.create_server(("", 80))
while True:
    with server.accept()[0] as peer, open("/data/log", "a+b", 0) as log:
        try:
            log.write(peer.recv(999).partition(b" HTTP")[0] + b"\n")
            log.seek(0)
            peer.sendall(b"HTTP/1.0 200 OK\r\n\r\n" + log.read())
        except OSError:
            pass
"#,
    );
    project.write_script(
        "test",
        "#!/bin/sh -e
        curl -fsS -m 3 localhost:8000/$SHAKEDOWN_SEED >all
        grep -x \"GET /$SHAKEDOWN_SEED\" all >>acknowledged
        ! grep -vxFf all acknowledged",
    );

    project.expect("run --system compose.yaml --time 1s --stop-after 1 --keep none -- ./test", 1, "failed test");
}

#[test]
#[ignore = "needs Python, Compose and namespaces"]
fn no_output_has_a_secret() {
    let script = r#"echo "$@" $DB_URL $DB_PWD; echo "login with $(echo $DB_URL | cut -d: -f3 | cut -d@ -f1)"
      echo "$DB_PWD $(cat /run/secrets/file)" >/data/settings; echo $BASIC_AUTH | tee /data/$DB_PWD; sync
      curl -m 2 -u "app:$DB_PWD" -G --data-urlencode "token=$API_TOKEN" peer/ || true
      mkdir /data/lock || { echo "error: $API_TOKEN"; exit 1; }"#;
    let keys = "    entrypoint: [sh, -c, 'exec \"$$@\" web --requirepass=LEAK-argument', sh]
    environment: {DB_URL: 'db://app:LEAK-url@db/app', DB_PWD: LEAK-pwd, BASIC_AUTH: LEAK-a, API_TOKEN: LEAK token/1}
    secrets: [file]
    volumes: [*usr, 'data:/data']
    depends_on: [peer]
  peer: {<<: *base, command: python3 -S -m http.server 80, expose: [80]}
secrets: {file: {file: ./secret.txt}}";
    let project = web(&script.replace("\n      ", "; "), keys);
    fs::write(project.0.path("secret.txt"), "LEAK-file\n").unwrap();

    let output = project.expect(&format!("{RUN} --faults kill:web {GET}"), 1, "error: $API_TOKEN");

    assert!(!output.contains("LEAK"), "{output}");
    assert!(project.has_in_runs("token=****") && project.has_in_runs("$requirepass"));
    // The second is a part of `app:LEAK-pwd` in base64.
    assert!(!project.has_in_runs("LEAK") && !project.has_in_runs("xFQUstcHd"));

    project.expect(&format!("{RUN} {GET} -u app:LEAK-pwd"), 2, "has the secret DB_PWD");
}

#[test]
#[ignore = "needs Python, Compose and namespaces"]
fn a_worker_may_exit_cleanly_after_its_rounds_but_not_over_a_stale_lock() {
    let worker =
        |script: &str| web("true", &format!("  worker: {{<<: *base, restart: always, command: [sh, -c, '{script}']}}"));
    let run = format!("{RUN} --faults kill:worker --keep none {GET}");

    worker("sleep 2").expect(&run, 0, "PASSED");
    worker("sleep 40").expect(&run, 0, "PASSED");
    worker("test -e /warm || sleep 4; touch /warm; sleep 1").expect(&run, 0, "PASSED");
    worker("mkdir /lock && exec sleep infinity; sleep 30").expect(&run, 1, "which it does not do without faults");
    worker("mkdir /set-up && exit; mkdir /lock && exec sleep infinity; sleep 5").expect(&run, 1, "does not stay up");
    worker("sleep 1; mkdir /lock || exit 0; exec sleep infinity").expect(&run, 1, "worker does not stay up");
    worker("mkdir /lock || { sleep 120; exit 1; }; exec sleep infinity").expect(&run, 1, "worker does not stay up");

    let waits_for_lease = "mkdir /lease || { echo >>/tries; [ $$(wc -l </tries) -gt 5 ] || exec sleep 9; }";
    worker(&format!("{waits_for_lease}; exec sleep infinity")).expect(&run, 0, "PASSED");
}

#[test]
#[ignore = "needs Python, Compose and namespaces"]
fn a_port_does_not_show_that_a_service_of_your_own_stays_up() {
    let script = "mkdir /lock || { timeout 15 python3 -m http.server 9100; exit 1; }; exec python3 -m http.server 9100";
    let keys = format!("  worker: {{<<: *base, build: ., restart: always, command: [sh, -c, '{script}']}}");

    web("true", &keys).expect(&format!("{RUN} --faults kill:worker --keep none {GET}"), 1, "worker does not stay up");
}

#[test]
#[ignore = "needs Python, Compose and namespaces"]
fn a_job_that_runs_into_the_faults_is_a_mistake_of_the_setup() {
    let project = web("true", "  seed: {<<: *base, command: sleep 32}");
    project.expect(&format!("{RUN} --faults kill:web {GET}"), 2, "seed is a job that outlasts half of `ready_ms`");
}

#[test]
#[ignore = "needs Python, Compose and namespaces"]
fn a_service_gets_its_stop_signal() {
    let keys = "  worker: {<<: *base, restart: always, stop_signal: SIGUSR1, command: [sh, -c, \
        'trap \"echo stopped-by-usr1; exit\" USR1; trap \"kill -SEGV $$$$\" TERM; sleep infinity & wait']}";
    let project = web("true", keys);

    project.expect(&format!("{RUN} --faults graceful-stop:worker --keep all {GET}"), 0, "PASSED");
    assert!(project.has_in_runs("stopped-by-usr1"));
}

#[test]
#[ignore = "needs Python, Compose and namespaces"]
fn a_read_only_service_writes_only_to_its_mounts() {
    let run = format!("{RUN} --faults kill --keep none {GET}");

    web("true", "    read_only: true").expect(&run, 2, "Read-only file system");
    web("touch /www/page", "    read_only: true\n    tmpfs: [/www]").expect(&run, 0, "PASSED");
}
