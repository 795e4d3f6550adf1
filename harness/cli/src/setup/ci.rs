//! `shakedown ci`: prints a job definition that runs a campaign in shards, or the tests of a repository. Seeds are
//! independent, so each shard is a process of its own and merging is a union.

mod repository;
mod template;

use std::path::{Path, PathBuf};

use clap::{Args, Command, FromArgMatches, ValueEnum};
use shakedown_processes::{Definition, INCLUDED, Origin, compose_command};

use crate::campaign::run::{Keep, RunArguments};
use crate::options::suite;
use crate::output::help::HelpLayout;
use crate::output::{CliError, Status, print, warn};
use template::{fill, words};

#[derive(Args)]
#[command(
    section("Tests of your own repository", &["tests", "seeds"]),
    section("A fixed version of Shakedown", &["rev", "action"])
)]
pub(crate) struct CiArguments {
    /// The service that runs the shards
    #[arg(value_enum)]
    engine: Engine,
    /// Number of shards
    #[arg(long, default_value_t = 4, value_name = "N", value_parser = clap::value_parser!(u32).range(1..=1000))]
    shards: u32,
    /// For github and gitlab: the git address from which the workflow installs Shakedown. Without it or --action, the
    /// workflow works only in Shakedown's own repository
    #[arg(long, value_name = "URL", conflicts_with = "tests", value_parser = git_url)]
    git: Option<String>,
    /// With --git: the commit or tag to install [default: the head of the default branch]
    #[arg(long, value_name = "REV", requires = "git", conflicts_with = "tests")]
    rev: Option<String>,
    /// For github: install a release with the action of this repository of Shakedown, instead of compiling
    #[arg(long, value_name = "OWNER/REPO@TAG", conflicts_with_all = ["git", "tests"], value_parser = action)]
    action: Option<String>,
    /// Run the tests of your own repository instead, each with its shard of their seeds
    #[arg(long)]
    tests: bool,
    /// With --tests: the number of seeds of each test, over all shards
    #[arg(long, default_value_t = 1000, value_name = "N", requires = "tests")]
    #[arg(value_parser = clap::value_parser!(u32).range(1..))]
    seeds: u32,
    /// Arguments for `shakedown run`, after `--`: raft-kv --seeds 0..10000. With --tests, for `cargo test`
    #[arg(last = true, value_name = "ARGUMENTS")]
    run: Vec<String>,
}

/// The arguments of `shakedown run` if none are given.
const CAMPAIGN: [&str; 2] = ["--for", "10m"];
/// The few seeds that a campaign has by default would leave the machines of a night idle.
const NIGHT: &str = " --for 30m";

/// The lines that let a pod, its container and a runner of GitLab create namespaces and mount `/proc` in them.
const RIGHTS_TO_SIMULATE: [&str; 3] = [
    "\nhostUsers: false",
    "\nsecurityContext:\n  procMount: Unmasked\n  seccompProfile: {type: Unconfined}\n  appArmorProfile: {type: Unconfined}",
    "\n# --simulate needs namespaces. The runner's `security_opt` grants them: see \"Containers\" in the manual.",
];

#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum Engine {
    /// A workflow for GitHub Actions
    Github,
    /// A pipeline for GitLab
    Gitlab,
    /// A job array for Slurm
    Slurm,
    /// An Indexed Job for Kubernetes
    Kubernetes,
}

impl Engine {
    /// The maximum number of jobs that the service starts from one definition.
    fn most_shards(self) -> u32 {
        match self {
            Engine::Github => 256,
            Engine::Gitlab => 200,
            Engine::Slurm | Engine::Kubernetes => u32::MAX,
        }
    }

    /// True if the jobs start in a checkout of the repository, on a machine without Shakedown.
    fn has_checkout(self) -> bool {
        matches!(self, Engine::Github | Engine::Gitlab)
    }

    fn template(self, tests: bool) -> Result<&'static str, CliError> {
        Ok(match self {
            Engine::Github if tests => include_str!("ci/github-tests.yml"),
            Engine::Gitlab if tests => include_str!("ci/gitlab-tests.yml"),
            _ if tests => return Err(CliError("--tests is for github and gitlab".to_owned())),
            Engine::Github => include_str!("ci/github.yml"),
            Engine::Gitlab => include_str!("ci/gitlab.yml"),
            Engine::Slurm => include_str!("ci/slurm.sh"),
            Engine::Kubernetes => include_str!("ci/kubernetes.yml"),
        })
    }
}

/// Prints the configuration of a CI job. `parser` is that of the whole program, and checks the campaign's options.
pub(crate) fn ci(arguments: &CiArguments, parser: Command) -> Result<Status, CliError> {
    let most = arguments.engine.most_shards();
    if arguments.shards > most {
        return Err(CliError(format!(
            "--shards {}: this service runs at most {most} jobs of a matrix",
            arguments.shards
        )));
    }

    let template = arguments.engine.template(arguments.tests)?;
    let run = match &arguments.run[..] {
        [] if !arguments.tests => CAMPAIGN.map(str::to_owned).to_vec(),
        run => run.to_vec(),
    };

    if arguments.git.is_some() && !arguments.engine.has_checkout() {
        return Err(CliError("--git is for github and gitlab".to_owned()));
    }
    if arguments.action.is_some() && arguments.engine != Engine::Github {
        return Err(CliError("--action is for github".to_owned()));
    }
    if arguments.engine.has_checkout() && run.iter().any(|word| word.starts_with("--seed-offset")) {
        return Err(CliError("--seed-offset differs between nights, and the job sets it".to_owned()));
    }

    let campaign = if arguments.tests { None } else { Some(check_campaign(&run, parser)?) };
    let projects = campaign.as_ref().map(compose_projects).unwrap_or_default();
    warn_of_missing_server(arguments, &run, !projects.is_empty());
    warn_of_missing_files(arguments, campaign.as_ref().and_then(|campaign| campaign.suite.as_deref()));

    let shards: Vec<String> = (1..=arguments.shards).map(|part| part.to_string()).collect();
    let is_simulated = !projects.is_empty() || campaign.as_ref().is_some_and(simulates);
    let [pod, container, runner] = if is_simulated { RIGHTS_TO_SIMULATE } else { [""; 3] };
    print(fill(
        template,
        &[
            ("@RUN@", &words(&run)),
            ("@INSTALL@", &install_script(arguments)),
            ("@INSTALL_STEPS@", &install_steps(arguments)),
            ("@NIGHT@", if campaign.is_some_and(|campaign| campaign.has_usual_seeds()) { NIGHT } else { "" }),
            ("@IMAGES_STEP@", &images_step(&projects)),
            ("@POD_RIGHTS@", pod),
            ("@CONTAINER_RIGHTS@", container),
            ("@RUNNER_RIGHTS@", runner),
            ("@SEEDS@", &arguments.seeds.to_string()),
            ("@PARTS@", &arguments.shards.to_string()),
            ("@LIST@", &shards.join(", ")),
        ],
    ));
    Ok(Status::Held)
}

/// Returns GitHub's steps that fill `shakedown-ci/bin`.
fn install_steps(arguments: &CiArguments) -> String {
    match &arguments.action {
        Some(action) => {
            format!("- name: Install Shakedown\n  uses: {action}\n  with:\n    directory: shakedown-ci/bin")
        }
        None => {
            let scripts = [("@COMMIT@", &*commit_script(arguments)), ("@INSTALL@", &install_script(arguments))];
            fill(include_str!("ci/github-build.yml"), &scripts)
        }
    }
}

/// Returns a command whose output changes with the source of Shakedown. A repository lists no commit by its hash, and one that
/// can't be asked is built again.
fn commit_script(arguments: &CiArguments) -> String {
    let Some(git) = &arguments.git else { return "git rev-parse HEAD".to_owned() };
    let source = words(&[git, arguments.rev.as_deref().unwrap_or("HEAD")]);
    format!("{{ echo {source}; git ls-remote {source} || date +%s%N; }}")
}

/// Returns GitHub's step that gets the images of these Compose projects, with a line break before it.
fn images_step(projects: &[Vec<PathBuf>]) -> String {
    let mut step = String::new();
    for files in projects {
        let compose = words(&compose_command(files));
        step += &format!(
            "\n- name: Build and pull the images\n  run: |\n    {compose} build\n    {compose} pull --ignore-buildable --policy missing"
        );
    }
    step
}

/// Returns the script that builds `shakedown-ci/bin/shakedown`.
fn install_script(arguments: &CiArguments) -> String {
    let Some(git) = &arguments.git else { return include_str!("ci/install-here.sh").to_owned() };
    let mut source = vec!["--git", git];
    source.extend(arguments.rev.iter().flat_map(|rev| ["--rev", rev]));
    fill(include_str!("ci/install-git.sh"), &[("@SOURCE@", &words(&source))])
}

fn warn_of_missing_server(arguments: &CiArguments, run: &[String], has_images: bool) {
    let names_server = |word: &String| {
        word.starts_with("--system") || INCLUDED.iter().any(|(name, _)| word.split('/').next() == Some(name))
    };
    if has_images && arguments.engine == Engine::Github {
        warn("warning: the job gets the images, but not what your tests need outside them: add a step for that");
    } else if has_images {
        warn(
            "warning: the job needs Compose, your tests' programs, and the images, such as an archive in SHAKEDOWN_IMAGES",
        );
    } else if !arguments.tests && run.iter().any(names_server) {
        warn(
            "warning: the job does not install the programs of this system: add a step for them before `shakedown run`",
        );
    }
}

fn warn_of_missing_files(arguments: &CiArguments, suite: Option<&Path>) {
    if arguments.tests {
        repository::warn_of_path_dependencies();
    } else if arguments.engine.has_checkout() {
        if arguments.git.is_none() && arguments.action.is_none() {
            repository::warn_unless_shakedown();
        }
        if let Some(suite) = suite {
            repository::warn_of_missing_suite(suite);
        }
    }
}

/// Returns the name by which a workflow uses the action of a repository.
fn action(text: &str) -> Result<String, &'static str> {
    let is_name =
        |name: &str| !name.is_empty() && name.chars().all(|char| char.is_ascii_alphanumeric() || "-_.".contains(char));
    let (repository, tag) = text.split_once('@').unwrap_or_default();
    match repository.split_once('/') {
        Some((owner, name)) if [owner, name, tag].into_iter().all(is_name) => {
            Ok(format!("{repository}/.github/actions/install@{tag}"))
        }
        _ => Err("expected OWNER/REPO@TAG"),
    }
}

/// Cargo rejects paths, and git's short form `git@host:path`.
pub(crate) fn git_url(text: &str) -> Result<String, &'static str> {
    match text.split_once("://") {
        Some((scheme, _)) if scheme.starts_with(|char: char| char.is_ascii_alphabetic()) => Ok(text.to_owned()),
        _ => Err("expected a URL, such as https://HOST/PATH or ssh://git@HOST/PATH"),
    }
}

/// Reports wrong arguments now, instead of in every shard.
fn check_campaign(run: &[String], parser: Command) -> Result<RunArguments, CliError> {
    let part = ["--shard", "--out", "--resume"];
    if let Some(option) = run.iter().find(|word| part.contains(&word.split('=').next().unwrap_or_default())) {
        return Err(CliError(format!("{option} differs between shards, and the job sets it")));
    }

    let typed = ["shakedown", "run"].into_iter().chain(run.iter().map(String::as_str));
    let matches = parser.try_get_matches_from(typed);
    let matches = matches.map_err(|error| error.to_string().trim_start_matches("error: ").trim_end().to_owned())?;
    let run = RunArguments::from_arg_matches(matches.subcommand_matches("run").expect("the first word is `run`"))?;
    let run = run.with_command()?;

    if run.keep == Some(Keep::None) {
        return Err(CliError("--keep none leaves nothing to merge".to_owned()));
    }
    Ok(run)
}

fn origins(run: &RunArguments) -> Vec<Origin> {
    let rows = run.suite.as_deref().map_or_else(|| vec![run.what.clone()], suite::rows);
    rows.iter().filter_map(|row| row.origin()).collect()
}

/// The files of each Compose project that a campaign tests.
fn compose_projects(run: &RunArguments) -> Vec<Vec<PathBuf>> {
    let mut projects = Vec::from_iter(origins(run).into_iter().map(Definition::compose_files_of));
    projects.retain(|files| !files.is_empty());
    projects.dedup();
    projects
}

/// Files that are not on this machine count as asking for real time.
fn simulates(run: &RunArguments) -> bool {
    let mut definitions = origins(run).into_iter().filter_map(|origin| Definition::read(origin).ok());
    run.simulate.unwrap_or_else(|| definitions.any(|definition| definition.is_simulated()))
}
