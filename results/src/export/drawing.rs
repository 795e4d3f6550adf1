//! Files that are generated from a run's directory: its page, and exports for other tools.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use chrono::DateTime;
use shakedown_checkers::History;
use shakedown_record::migrate;

use crate::export::{jepsen, openmetrics, otlp, perfetto, shiviz};
use crate::page::{self, RunPage};
use crate::record::RunRecord;
use crate::record::spans::SpanLine;
use crate::store::directory::{
    MESSAGES, ReadError, SPANS, WriteError, links, read_events, read_explanation, read_json, read_packed, read_record,
    unreadable, write_beside,
};
use crate::store::owned::Folder;
use crate::terminal::waterfall;

/// A file that can be generated from a run's directory.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Drawing {
    /// `report.html`.
    Page,
    /// `trace.perfetto.json`.
    Perfetto,
    /// `trace.shiviz`.
    Shiviz,
    /// `store/`, in the layout of a Jepsen store.
    Jepsen,
    /// `trace.otlp.json`.
    Otlp,
    /// `metrics.txt`.
    OpenMetrics,
}

/// Generates one of the files again from the run's directory. Returns its path, which has a number if a file of the
/// usual name must be kept.
///
/// # Errors
/// If the run can't be read, or the file can't be written.
pub fn draw(folder: &Path, drawing: Drawing) -> Result<PathBuf, ReadError> {
    let record = read_record(folder)?;
    let file = folder.join("plan.json");
    let plan = migrate::plan(read_json(&file)?).map_err(|error| unreadable(&file, &error))?.json;
    let (history, trace) = read_events(folder)?;
    let messages = read_packed(&folder.join(MESSAGES))?;

    let (name, text) = match drawing {
        Drawing::Page => {
            let page = RunPage { record: &record, history: &history, trace: &trace, messages: &messages, plan: &plan };
            ("report.html", page::render(&page, read_explanation(folder)?.as_ref()))
        }
        Drawing::Perfetto => ("trace.perfetto.json", perfetto::trace(&record, &history, &trace)),
        Drawing::Shiviz => ("trace.shiviz", shiviz::log(&record, &history, &trace, &messages)),
        Drawing::Otlp => {
            let spans = read_packed(&folder.join(SPANS))?;
            ("trace.otlp.json", otlp::request(&record, &history, &trace, &spans))
        }
        Drawing::OpenMetrics => {
            let spans = read_packed(&folder.join(SPANS))?;
            ("metrics.txt", openmetrics::text(&record, &history, &trace, &messages, &spans))
        }
        Drawing::Jepsen => return write_store(folder, &record, &history),
    };

    let links = if drawing == Drawing::Page { links::read(folder) } else { None };
    let text = links.map(|links| links.fill(&text, folder)).unwrap_or(text);
    write_beside(folder, name, &text).map_err(|error| ReadError(error.to_string()))
}

/// Like [`draw`], for `metrics.prom`: the metrics at the end of the run, in the text format of Prometheus.
///
/// # Errors
/// If the run can't be read, or the file can't be written.
pub fn draw_final_metrics(folder: &Path) -> Result<PathBuf, ReadError> {
    let (record, (history, trace)) = (read_record(folder)?, read_events(folder)?);
    let (messages, spans) = (read_packed(&folder.join(MESSAGES))?, read_packed(&folder.join(SPANS))?);
    let text = openmetrics::snapshot(&record, &history, &trace, &messages, &spans);
    write_beside(folder, "metrics.prom", &text).map_err(|error| ReadError(error.to_string()))
}

/// Returns what the nodes did for an operation, as text. `index` is that of its invocation.
///
/// # Errors
/// If the run can't be read, or has no such operation.
pub fn trace_of(folder: &Path, index: u64) -> Result<String, ReadError> {
    let hash = read_record(folder)?.plan_hash;
    let (history, _) = read_events(folder)?;
    let spans: Vec<SpanLine> = read_packed(&folder.join(SPANS))?;
    let operation = history.operations().find(|operation| operation.index() == index);
    let operation =
        operation.ok_or_else(|| ReadError(format!("{}: no operation has the index {index}", folder.display())))?;
    Ok(waterfall(operation, &spans, &hash))
}

/// Writes a run in the layout of a Jepsen store: by name and time, with links to the latest run.
fn write_store(folder: &Path, record: &RunRecord, history: &History) -> Result<PathBuf, ReadError> {
    // The time in the store's path is that at which the verdict was written.
    let path = folder.join("verdict.json");
    let written = fs::metadata(&path).and_then(|file| file.modified()).map_err(|error| unreadable(&path, &error))?;
    let unix_ms = written.duration_since(SystemTime::UNIX_EPOCH).map_or(0, |since| since.as_millis() as i64);
    let time = DateTime::from_timestamp_millis(unix_ms).unwrap_or_default().format("%Y%m%dT%H%M%S%.3fZ").to_string();
    let place = format!("store/{}/{time}", record.run);

    // The name comes from a file, and must not lead out of the store.
    if Path::new(&record.run).file_name().is_none_or(|name| *name != *record.run) {
        return Err(unreadable(&path, &format!("found the run {:?}, expected a name without slashes", record.run)));
    }

    let write = || {
        let mut locked = Folder::lock(folder)?;
        fs::create_dir_all(folder.join(&place)).map_err(WriteError::at(folder))?;
        for (name, text) in jepsen::files(record, history) {
            locked.write(&format!("{place}/{name}"), text.as_bytes())?;
        }
        #[cfg(unix)]
        for (link, to) in [
            ("store/latest".to_owned(), Path::new(&record.run).join(&time)),
            (format!("store/{}/latest", record.run), time.into()),
        ] {
            // The store is complete without its links, so somebody else's link stays.
            if locked.origin(&link).is_replaceable() {
                locked.link(&link, &to)?;
            }
        }
        Ok(())
    };
    write().map_err(|error: WriteError| ReadError(error.to_string()))?;
    Ok(folder.join("store"))
}
