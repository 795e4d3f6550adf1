//! Damages texts of every format at random, and asserts what every reader claims of any bytes: no panic, a place for
//! each error, and a history that can be written and read again.
//!
//! Each input follows from its number. `SHAKEDOWN_INPUTS` sets how many are tried, `SHAKEDOWN_FIRST` the first one.

use shakedown_checkers::history::read;
use shakedown_checkers::locks::log::read_lock_log;
use shakedown_checkers::requests::log::{LogOptions, read_log};

use crate::generate::Chance;

mod claims;

/// Small texts, at least one for each reader.
const TEXTS: [&[u8]; 42] = [
    b"{\"index\":0,\"time\":5,\"process\":0,\"type\":\"invoke\",\"f\":\"write\",\"key\":7,\"value\":1}\n{\"index\":1,\"time\":9,\"process\":0,\"type\":\"ok\",\"f\":\"write\",\"key\":7,\"value\":1}\n",
    b"{\"process\":\"a\",\"type\":\"invoke\",\"f\":\"txn\",\"value\":[[\"r\",1,null],[\"append\",1,2]],\"time\":1.5}\n{\"process\":\"a\",\"type\":\"info\",\"f\":\"txn\",\"error\":\"timeout\",\"time\":2.25}\n",
    b"[{\"process\":0,\"type\":\"invoke\",\"f\":\"read\",\"value\":null},{\"process\":0,\"type\":\"ok\",\"f\":\"read\",\"value\":[7,null]}]",
    b"{\n  \"process\": 0,\n  \"type\": \"invoke\",\n  \"f\": \"cas\",\n  \"value\": [1, 2]\n}\n{\n  \"process\": 0,\n  \"type\": \"fail\",\n  \"f\": \"cas\"\n}\n",
    b"{\"seed\":1,\"history\":[{\"process\":0,\"type\":\"invoke\",\"f\":\"read\"},{\"process\":0,\"type\":\"ok\",\"f\":\"read\",\"value\":1}]}",
    b"{:process 0, :type :invoke, :f :read, :value [7 nil], :index 0, :time 3}\n{:process 0, :type :ok, :f :read, :value [7 3], :index 1}\n",
    b"[{:process 0 :type :invoke :f :txn :value [[:r 1 nil] [:w 2 #{1}]]} {:process :nemesis :type :info :f :start, :value {:a \"b\"}}]",
    b"#jepsen.history.Op{:process 0, :type :invoke, :f :add, :value 0x1F} #_x ^{:a 1} {:process 0 :type :ok :f :add}",
    b"INFO  jepsen.util - 0\t:invoke\t:cas\t[1 2]\nINFO  jepsen.util - 0\t:ok\t:cas\t[1 2]\n",
    b"2026-08-01 10:00:00,100{GMT}\tINFO\t[jepsen worker 0] jepsen.print: 0\t:invoke\t:read\tnil\n2026-08-01 10:00:00,200{GMT}\tINFO\t[jepsen worker 0] jepsen.print: 0\t:ok\t:read\t3\n",
    b"client-1  | {\"process\":0,\"type\":\"invoke\",\"f\":\"read\"}\nclient-1  | ready\nclient-1  | {\"process\":0,\"type\":\"ok\",\"f\":\"read\",\"value\":1}\n",
    b"{\"log\":\"{\\\"process\\\":0,\\\"type\\\":\\\"ok\\\",\\\"f\\\":\\\"txn\\\",\\\"value\\\":[]}\\n\",\"stream\":\"stdout\"}\n",
    b"\x1b[32mINFO\x1b[0m  jepsen.util - 1\t:invoke\t:write\t4\n\x1b[32mINFO\x1b[0m  jepsen.util - 1\t:ok\t:write\t4\n",
    b"w(7,1,0,0)\nr(7,1,1,1)\nw(7,2,1,-1)\nr(7,0,0,2)\n",
    b"w 7 1\n-----\nr 7 1\n=====\nr 7 0\n",
    b"[x:=1 y==2]!\n[y:=2]\n-----\n[x==1]?\n",
    b"time,process,type,f,key,value\n2026-08-01T10:00:00Z,0,invoke,write,7,\"[1, 2]\"\n2026-08-01T10:00:01Z,0,ok,write,7,\"[1, 2]\"\n",
    b"Report\n\nclient;op;key;value;start;end;result\na;write;7;1;0,5;1;ok\nb;read;7;1;12/31/2026 2:03:22.5 PM;12/31/2026 2:03:23 PM;200 OK\n",
    b"client  type    op    value\n------  ------  ----  -----\n0       invoke  read\n0       ok      read  7\n",
    b"| client | op   | value | start_ms | took |\n| --- | --- | --- | --- | --- |\n| 0 | put | 1 | 10 | 2ms |\n| 1 | get | 1 | 30.5 | 2ms |\n",
    b"{\"ClientId\":0,\"Input\":{\"Op\":\"put\",\"Key\":\"x\",\"Value\":\"1\"},\"Call\":10,\"Output\":{},\"Return\":20}\n",
    // The later records of the next two texts fit the stencils of the earlier ones.
    b"{\"client\":1,\"op\":\"put\",\"key\":\"x\",\"value\":[1,2],\"host\":{\"n\":3},\"start\":1.5,\"end\":2.5}\n{\"client\":2,\"op\":\"put\",\"key\":\"y\",\"value\":[3,4],\"host\":{\"n\":4},\"start\":3.5,\"end\":4.5}\n",
    b"client,op,key,value,start,end\r\nc1,put,\"x\",1,10,20\r\nc2,put,\"y\",2,30,40\r\nc1,put,\"x\",3,50,60\r\n",
    b"[{\"ClientId\":0,\"Kind\":false,\"Value\":{\"Op\":1,\"Key\":\"x\"},\"Id\":0},{\"Kind\":true,\"Value\":{\"Value\":\"\"},\"Id\":0}]",
    b"{\"client\":\"a\",\"op\":\"write\",\"key\":\"x\",\"value\":1,\"start\":10,\"end\":20,\"status\":201}\n{\"client\":3,\"op\":{\"type\":\"read\"},\"start\":\"10:00:01.5\",\"end\":null}\n",
    b"[{\"sid\":1,\"tid\":1,\"sts\":{\"p\":10,\"l\":0},\"cts\":{\"p\":20,\"l\":0},\"ops\":[{\"t\":\"w\",\"k\":5,\"v\":31},{\"t\":\"r\",\"k\":5,\"v\":0}]}]",
    b"{\"params\":{\"n_transaction\":1},\"info\":\"\",\"data\":[[{\"events\":[{\"Write\":{\"variable\":7,\"version\":1}},{\"Read\":{\"variable\":7,\"version\":null}}],\"committed\":true}]]}",
    b"[{\"insertId\":\"b\",\"jsonPayload\":{\"process\":0,\"type\":\"ok\",\"f\":\"txn\",\"value\":[]},\"timestamp\":\"2026-08-01T10:00:01Z\"}]",
    b"{'process': 0, 'type': 'invoke', 'f': 'read', 'value': None}\nINFO:client:{'process': 0, 'type': 'ok', 'f': 'read', 'value': (1, True)}\n",
    b"{:process=>0, :type=>\"invoke\", :f=>\"read\", :value=>nil}\n",
    b"{\"time\":5,\"process\":0,\"type\":\"invoke\",\"f\":\"send\",\"value\":[[\"send\",\"k\",1]]}\r{\"time\":6,\"process\":0,\"type\":\"ok\",\"f\":\"send\",\"value\":[[\"send\",\"k\",[0,1]]]}\r",
    b"\xff\xfe{\0\"\0p\0r\0o\0c\0e\0s\0s\0\"\0:\x000\0,\0\"\0t\0y\0p\0e\0\"\0:\0\"\0o\0k\0\"\0}\0",
    b"S\0\0\0\0\0\0\0\x01W\0\0\0\0\0\0\0\x07\0\0\0\0\0\0\0\x02\0\0\0\0\0\0\0\x03C\0\0\0\0\0\0\0\x01",
    &[0; 72],
    b"{\"start\":1.5,\"latency_ms\":20,\"status\":200,\"request_id\":\"a\",\"attempt\":1,\"deadline\":\"1s\"}\n{\"time\":2.5,\"trigger\":\"start\"}\n",
    b"timeStamp,elapsed,responseCode,success\n1790000000000,20,200,true\n1790000000100,30,503,false\n",
    b"::1 - - [20/Dec/2026:13:55:36 +0000] \"GET / HTTP/1.1\" 200 23 \"-\" \"curl\" rt=0.120\n",
    b"h[7]: ::1:4 [09/Jun/2026:10:13:20.000] w be/s 0/0/0/25/25 200 11 - - ---- 2/2/1/1/0 0/0 \"GET / HTTP/1.1\"\n",
    b"{\"metric\":\"http_req_duration\",\"type\":\"Point\",\"data\":{\"time\":\"2026-08-01T10:00:00Z\",\"value\":2.5,\"tags\":{\"status\":\"200\"}}}\n",
    b"time=1.5 event=acquired holder=a token=1 ttl=5s\ntime=2.5 event=write holder=a token=1\ntime=3.5 event=released holder=a\n",
    b"lock,holder,mode,acquired,released\nx,a,shared,1,4\nx,b,exclusive,2,3\n",
    b"{\"metadata\":{\"name\":\"x\"},\"spec\":{\"holderIdentity\":\"a\",\"acquireTime\":\"2026-08-01T10:00:00Z\",\"renewTime\":\"2026-08-01T10:00:05Z\",\"leaseDurationSeconds\":15}}\n",
];

const NUMBERS: [&str; 12] = [
    "0",
    "-1",
    "1e400",
    "1.5",
    "4294967296",
    "9223372036854775807",
    "18446744073709551615",
    "1764583200123",
    "1764583200.5",
    "\"7\"",
    "null",
    "[[[]]]",
];

/// The input with this number: a text with up to six damages.
fn input(number: u64) -> Vec<u8> {
    let mut chance = Chance(number.wrapping_mul(0x9e37_79b9_7f4a_7c15) ^ 0x5bd1_e995);
    let mut text = TEXTS[chance.below(TEXTS.len())].to_vec();
    for _ in 0..=chance.below(6) {
        let at = chance.below(text.len() + 1);
        let end = text.len().min(at + 1 + chance.below(12));
        match chance.below(8) {
            0 => text[at..end].fill(chance.below(256) as u8),
            1 => drop(text.drain(at..end)),
            2 => {
                let copy = text[at..end].to_vec();
                text.splice(at..at, copy);
            }
            3 => text.truncate(at.max(1)),
            // A part of another text.
            4 | 5 => {
                let other = TEXTS[chance.below(TEXTS.len())];
                let from = chance.below(other.len());
                let to = other.len().min(from + 1 + chance.below(60));
                text.splice(at..end, other[from..to].iter().copied());
            }
            6 => drop(text.splice(at..end, NUMBERS[chance.below(NUMBERS.len())].bytes())),
            // Another order of the lines.
            _ => {
                let mut lines: Vec<&[u8]> = text.split_inclusive(|byte| *byte == b'\n').collect();
                let (one, other) = (chance.below(lines.len().max(1)), chance.below(lines.len().max(1)));
                if !lines.is_empty() {
                    lines.swap(one, other);
                }
                text = lines.concat();
            }
        }
    }
    text
}

/// Shows the input if a claim about it fails.
struct Shown(u64);

impl Drop for Shown {
    fn drop(&mut self) {
        if std::thread::panicking() {
            eprintln!("input {}: {}", self.0, input(self.0).escape_ascii());
        }
    }
}

#[test]
#[ignore = "long"]
fn damaged_texts_of_all_formats_are_read_or_refused() {
    let number = |name: &str| std::env::var(name).ok().and_then(|text| text.parse().ok());
    let (first, inputs) = (number("SHAKEDOWN_FIRST").unwrap_or(0), number("SHAKEDOWN_INPUTS").unwrap_or(20_000_u64));
    let options = LogOptions::default();
    for at in first..first + inputs {
        let _shown = Shown(at);
        let text = input(at);
        claims::check(&[], &text);
        let errors = [read_log("r", &*text, &options).err(), read_lock_log("l", &*text, &options).err()];
        assert!(errors.iter().flatten().all(|error| !error.to_string().ends_with(": ")), "an error names its cause");
    }
    let histories = (0..1_000).filter(|at| read("h", &*input(*at)).is_ok()).count();
    assert!(histories > 40, "damages leave only {histories} of 1000 histories");
}
