//! Small logs of each model, in which one record decides the verdict, and the layouts in which people save them.

use fastrand::Rng;

#[derive(Clone)]
pub struct Log {
    pub name: &'static str,
    pub model: Option<&'static str>,
    pub names: Vec<String>,
    pub rows: Vec<Vec<String>>,
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Layout {
    Lines,
    Array,
    Pretty,
    Pairs,
    Separated(char),
    Markdown,
    Aligned,
    Edn,
    Jepsen,
}

impl Layout {
    pub const ALL: [Layout; 11] = [
        Layout::Lines,
        Layout::Array,
        Layout::Pretty,
        Layout::Pairs,
        Layout::Separated(','),
        Layout::Separated(';'),
        Layout::Separated('\t'),
        Layout::Markdown,
        Layout::Aligned,
        Layout::Edn,
        Layout::Jepsen,
    ];
}

/// The fields with times. In the tables below, they count seconds from the start.
pub const TIMES: [&str; 5] = ["time", "start", "end", "acquired", "released"];

impl Log {
    /// A log for each kind of record. Only the last one differs if it `is_broken`.
    pub fn all(is_broken: bool, rng: &mut Rng) -> Vec<Log> {
        let either = |broken, sound| if is_broken { broken } else { sound };
        let beginning = 1_772_615_700_000 + rng.u64(..1_000_000_000);
        let log = |name, model, table: &str| {
            let cells = |line: &str| line.split(',').map(str::to_owned).collect::<Vec<_>>();
            let mut lines = table.split_whitespace().map(cells);
            let names = lines.next().unwrap_or_default();
            let dated = |(cell, name): (String, &String)| match cell.parse::<u64>() {
                Ok(seconds) if TIMES.contains(&&**name) => (beginning + 1_003 * seconds).to_string(),
                _ => cell,
            };
            let rows = lines.map(|row| row.into_iter().zip(&names).map(dated).collect()).collect();
            Log { name, model, names, rows }
        };
        let (stale, read_failed) = (either("1", "2"), either("2", "1"));
        let events = format!(
            "time,process,type,f,key,value 0,0,invoke,write,a,1 1,0,ok,write,a,1 2,1,invoke,read,a, 3,1,ok,read,a,1
             4,0,invoke,write,a,2 5,0,ok,write,a,2 6,2,invoke,read,a, 7,2,ok,read,a,{stale}"
        );
        let phases = format!(
            "time,client,phase,op,key,status,value 0,0,request,put,a,,1 1,0,response,put,a,ok,1 2,1,request,get,a,,
             3,1,response,get,a,ok,1 4,0,request,put,a,,2 5,0,response,put,a,fail,2 6,2,request,get,a,,
             7,2,response,get,a,ok,{read_failed}"
        );
        let operations = |outcome, read| {
            format!(
                "client,op,key,value,status,start,end 0,write,a,1,ok,0,1 1,read,a,1,ok,2,3 0,write,a,2,{outcome},4,5
                 2,read,a,{read},ok,6,7"
            )
        };
        let tokens = format!(
            "time,event,holder,ttl,token 0,acquired,w1,10s,33 1,write,w1,,33 11,acquired,w2,10s,34 12,write,w2,,34
             13,write,{}",
            either("w1,,33", "w2,,34")
        );
        let holds = format!(
            "time,event,holder,ttl 0,acquired,w0,5s 1,released,w0, 2,acquired,w1,10s 10,renewed,w1, {},acquired,w2,10s",
            either("14", "24")
        );
        let leases = format!("holder,token,acquired,released w0,1,0,1 w1,2,2,6 w2,3,{},9", either("4", "7"));
        let queues = format!(
            "start,latency_ms,status,timeout_ms,queue_ms 0,40,200,250,4 1,45,200,250,5 2,50,200,250,6 3,450,200,250,{}",
            either("400", "7")
        );
        vec![
            log("events", None, &events),
            log("phases", None, &phases),
            log("a stale read", None, &operations("ok", stale)),
            log("a failed write", None, &operations("fail", read_failed)),
            log("tokens", Some("locks"), &tokens),
            log("holds", Some("locks"), &holds),
            log("leases", Some("locks"), &leases),
            log("queues", Some("requests"), &queues),
        ]
    }

    pub fn fits(&self, layout: Layout) -> bool {
        self.name == "events" || !matches!(layout, Layout::Edn | Layout::Jepsen)
    }

    pub fn text(&self, layout: Layout) -> String {
        let lines = |line: &dyn Fn(&[String]) -> String| self.rows.iter().map(|row| line(row)).collect::<Vec<_>>();
        let table = |line: &dyn Fn(&[String]) -> String| [vec![line(&self.names)], lines(line)].concat();
        let fields = |row: &[String], field: &dyn Fn(&str, &str) -> String, between: &str| {
            let filled = self.names.iter().zip(row).filter(|(_, cell)| !cell.is_empty());
            filled.map(|(name, cell)| field(name, cell)).collect::<Vec<_>>().join(between)
        };
        let is_number = |cell: &str| cell.parse::<f64>().is_ok();
        let json = |cell: &str| if is_number(cell) { cell.to_owned() } else { format!("{cell:?}") };
        let object = |row: &[String], between| fields(row, &|name, cell| format!("{name:?}:{}", json(cell)), between);
        let edn = |cell: &str| {
            if is_number(cell) {
                cell.to_owned()
            } else if cell.is_empty() {
                "nil".to_owned()
            } else {
                format!(":{cell}")
            }
        };
        let lines = match layout {
            Layout::Lines => lines(&|row| format!("{{{}}}", object(row, ","))),
            Layout::Array => vec![format!("[\n{}\n]", lines(&|row| format!("{{{}}}", object(row, ","))).join(",\n"))],
            Layout::Pretty => lines(&|row| format!("{{\n  {}\n}}", object(row, ",\n  "))),
            Layout::Pairs => lines(&|row| fields(row, &|name, cell| format!("{name}={cell}"), " ")),
            Layout::Separated(separator) => table(&|row| row.join(&separator.to_string())),
            Layout::Markdown => {
                let mut lines = table(&|row| format!("| {} |", row.join(" | ")));
                lines.insert(1, format!("|{}", "---|".repeat(self.names.len())));
                lines
            }
            Layout::Aligned => {
                table(&|row| row.iter().map(|cell| format!("{cell:24}")).collect::<String>().trim_end().to_owned())
            }
            Layout::Edn => {
                lines(&|row| format!("{{{}}}", fields(row, &|name, cell| format!(":{name} {}", edn(cell)), ", ")))
            }
            Layout::Jepsen => lines(&|row| {
                format!("INFO  jepsen.util - {}\t{}\t{}\t{}", row[1], edn(&row[2]), edn(&row[3]), edn(&row[5]))
            }),
        };
        lines.join("\n") + "\n"
    }
}
