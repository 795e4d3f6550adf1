//! The HTML page of a comparison: the answer first, then the evidence.

use askama::Template;

use super::charts::{Curves, Strips, TradeOff};
use super::choice::{ORDER, Objection};
use super::focus::Focus;
use super::holding::Chart;
use super::matrix::{Matrices, tested};
use super::overload::OverloadRow;
use super::scorecard::Scorecard;
use super::sentence::Sentence;
use super::service::situations;
use super::table::Table;
use super::workloads::Workload;
use super::{MeasuredMode, Report, Situation, distinct};
use crate::page::policy;
use crate::text::{counted, grouped, visible};

#[derive(Template)]
#[template(path = "compare.html", whitespace = "minimize")]
struct Page<'a> {
    study: &'a Report<'a>,
    policy: String,
    style: &'static str,
    script: &'static str,
    /// The guarantees that the reader can select.
    choices: Vec<Choice<'a>>,
    /// The promises that were broken or are undecided, and the results of overloads.
    sentences: Vec<String>,
    parts: Vec<Part<'a>>,
    curves: Vec<Curves>,
    /// For each mode without a row, the reasons against it, should the reader select their guarantees.
    objections: Vec<(&'a MeasuredMode, Vec<Objection>)>,
    overload: Vec<OverloadRow>,
    rollouts: Option<Table<'a>>,
    holding: Option<Chart>,
    matrices: Matrices<'a>,
    has_situations: bool,
    operations: String,
}

struct Choice<'a> {
    name: &'a str,
    summary: &'a str,
    is_needed: bool,
}

/// The tables and charts of one workload.
struct Part<'a> {
    /// Present if there are several workloads.
    heading: Option<String>,
    apart: Option<String>,
    /// The answer to the needed guarantees. It takes the place of the sentence.
    verdict: Option<String>,
    sentence: Option<Sentence>,
    /// Further sentences on the chosen modes.
    findings: Vec<String>,
    /// True if the figures of its modes allow a verdict.
    has_situations: bool,
    scorecard: Scorecard<'a>,
    charts: Option<Strips<'a>>,
    /// The latency by region, and the measurements that only some systems have.
    tables: Vec<Table<'a>>,
    failures: Option<Table<'a>>,
    details: Vec<Details<'a>>,
    trade_off: Option<TradeOff<'a>>,
    costs: Table<'a>,
}

/// All figures and charts of one situation.
struct Details<'a> {
    table: Table<'a>,
    charts: Option<Strips<'a>>,
}

impl Report<'_> {
    /// Renders the HTML page. The runs' reports are linked as `RUN/report.html`.
    pub fn page(&self) -> String {
        let workloads = self.workloads();
        let choices = self.selectable();
        let guarantees: Vec<&str> = choices.iter().map(|choice| choice.name).collect();
        let without_row = self.modes.iter().filter(|mode| !mode.has_row());

        let broken = self.modes.iter().filter(|mode| mode.failed > 0).map(|mode| mode.broke());
        let undecided = self.modes.iter().filter(|mode| mode.undecided > 0).map(|mode| {
            format!("{} is undecided in {} of {}", mode.name(), mode.undecided, counted(mode.runs as u64, "run"))
        });

        let page = Page {
            study: self,
            policy: policy::content_security_policy(policy::STYLE, policy::COMPARISON_SCRIPT),
            style: policy::STYLE,
            script: policy::COMPARISON_SCRIPT,
            objections: without_row.map(|mode| (mode, Objection::all(self, mode, &guarantees))).collect(),
            choices,
            sentences: broken.chain(undecided).chain(self.overload_sentences()).collect(),
            parts: workloads.iter().map(|workload| self.part(workload, &guarantees, workloads.len() > 1)).collect(),
            curves: Curves::all(self),
            overload: self.overload_rows(),
            rollouts: self.rollouts(),
            holding: self.holding(),
            matrices: Matrices::new(&Vec::from_iter(self.modes.iter().map(|mode| &mode.record)), true),
            has_situations: self.modes.iter().any(|mode| !mode.situations.is_empty()),
            operations: grouped(self.modes.iter().map(|mode| mode.operations as u64).sum()),
        };
        page.render().expect("writing to memory does not fail")
    }

    /// Returns the guarantees that were tested or are needed.
    fn selectable(&self) -> Vec<Choice<'_>> {
        let tested = tested(self.modes.iter().map(|mode| &mode.record));
        let need = &self.scenario.need;
        let names = distinct(tested.iter().map(|guarantee| &guarantee.name).chain(need));
        let summary = |name: &str| tested.iter().find(|one| one.name == name).map_or("", |one| one.summary.as_str());
        names.into_iter().map(|name| Choice { name, summary: summary(name), is_needed: need.contains(name) }).collect()
    }

    fn part<'a>(&self, workload: &Workload<'a>, guarantees: &[&str], is_one_of_several: bool) -> Part<'a> {
        let modes = self.chosen_first(&workload.modes);
        let chosen = self.chosen(&workload.modes);
        let focus = Focus::from_modes(&modes);
        let details = |situation: &Situation| Details {
            table: self.details(&modes, situation),
            charts: Strips::during(self, &modes, situation),
        };

        Part {
            heading: is_one_of_several.then(|| format!("Workload {}", workload.name)),
            apart: workload.apart.clone(),
            verdict: self.verdict(&chosen),
            sentence: self.trade_off(&workload.modes),
            findings: self.queueing(&chosen).into_iter().chain(self.blocking(&chosen)).collect(),
            has_situations: focus.is_some(),
            scorecard: Scorecard::new(self, &workload.modes, guarantees),
            charts: Strips::main(self, &modes),
            tables: self.regional_latency(&modes).into_iter().chain(self.own_tables(&modes)).collect(),
            failures: focus.and_then(|focus| self.failures_table(&modes, &focus.failures)),
            details: situations(&modes).into_iter().map(details).collect(),
            trade_off: TradeOff::new(self, &modes),
            costs: self.costs(&modes),
        }
    }
}

impl Page<'_> {
    fn has_cost(&self, name: &str) -> bool {
        self.parts.iter().any(|part| part.costs.has_column(name))
    }

    fn has_trade_off(&self) -> bool {
        self.parts.iter().any(|part| part.trade_off.is_some())
    }

    fn title(&self) -> String {
        self.study.no_survivor().or_else(|| self.study.answer()).unwrap_or_else(|| self.study.headline())
    }

    /// Returns true if a mode without a row does not qualify.
    fn has_rejected(&self) -> bool {
        self.objections.iter().flat_map(|(_, reasons)| reasons).any(|reason| reason.is_needed)
    }

    fn order(&self) -> &'static str {
        ORDER
    }

    fn shown(&self, text: &str) -> String {
        visible(text)
    }
}
