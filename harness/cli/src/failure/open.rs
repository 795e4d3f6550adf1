//! `shakedown open`: shows a page in the user's browser.

use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::{env, io};

use clap::Args;
use shakedown_results::store::directory::{LATEST, written_at};
use shakedown_results::store::journal::INDEX;

use super::latest;
use crate::output::{CliError, Status, print_line, warn};

const COMPARISON: &str = "results/compare/compare.html";

#[derive(Args)]
pub(crate) struct OpenArguments {
    /// `latest`, a name under --out, a report, or the directory of a run, a campaign, a comparison or
    /// `check --report` [default: the last saved run or comparison]. The variable BROWSER chooses the program
    run: Option<PathBuf>,
    /// Directory of the runs
    #[arg(long, default_value = latest::RUNS, value_name = "DIR")]
    out: PathBuf,
}

pub(crate) fn open(OpenArguments { run, out }: &OpenArguments) -> Result<Status, CliError> {
    let named = match run {
        Some(typed) => latest::run(typed, out)?,
        None => latest_result(out)?,
    };
    let page = page_of(&named).or_else(|| page_of(&out.join(&named))).ok_or_else(|| {
        format!(
            "{} has no report: expected `latest`, a run's directory, or its name under {}",
            named.display(),
            out.display()
        )
    })?;

    let page = std::path::absolute(page)?;
    print_line(page.display());
    if let Err(error) = start_browser(&page) {
        warn(format_args!("note: no browser started ({error}). Open this file in one, or set BROWSER"));
    }
    Ok(Status::Held)
}

fn start_browser(page: &Path) -> io::Result<()> {
    let chosen = env::var("BROWSER").unwrap_or_default();
    let words = if Path::new(&chosen).is_file() { vec![&*chosen] } else { chosen.split_whitespace().collect() };
    let [program, options @ ..] = &words[..] else {
        return open::that_detached(page).map_err(|_| io::Error::other("the default one is missing or has failed"));
    };

    Command::new(program)
        .args(options)
        .arg(page)
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .spawn()
        .map(drop)
}

fn latest_result(out: &Path) -> Result<PathBuf, CliError> {
    let run = latest::run(Path::new(LATEST), out);
    let is_comparison_newer = latest::modified(Path::new(COMPARISON)) > run.as_deref().ok().and_then(written_at);
    if out == latest::RUNS && is_comparison_newer { Ok(COMPARISON.into()) } else { run }
}

fn page_of(path: &Path) -> Option<PathBuf> {
    let pages = [path.to_owned(), path.join("report.html"), path.join("compare.html"), path.join(INDEX)];
    pages.into_iter().find(|page| is_page(page)).or_else(|| {
        let files = path.read_dir().ok()?.flatten().map(|file| file.path());
        files.filter(|file| is_page(file)).max_by_key(|page| latest::modified(page))
    })
}

fn is_page(file: &Path) -> bool {
    file.is_file() && file.extension().is_some_and(|end| end == "html")
}
