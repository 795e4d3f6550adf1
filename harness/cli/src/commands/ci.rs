//! `shakedown ci`: prints a job definition that runs a campaign in shards, or the tests of a repository. Seeds are
//! independent, so each shard is a process of its own and merging is a union.

use clap::{Args, Parser, ValueEnum};
use shakedown_engine::shell::quoted;

use super::run::Keep;
use super::{Arguments, CliError, Command, Status, print};

#[derive(Args)]
pub(super) struct CiArguments {
    /// The service that runs the shards
    #[arg(value_enum)]
    engine: Engine,
    /// Number of shards
    #[arg(long, default_value_t = 4, value_name = "N", value_parser = clap::value_parser!(u32).range(1..=1000))]
    shards: u32,
    /// Run the tests of your own repository instead, each with its part of their seeds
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

#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(super) enum Engine {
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

pub(super) fn ci(arguments: &CiArguments) -> Result<Status, CliError> {
    let (run, most) = (&arguments.run, arguments.engine.most_shards());
    if arguments.shards > most {
        return Err(CliError(format!(
            "--shards {}: this service runs at most {most} jobs of a matrix",
            arguments.shards
        )));
    }
    let template = arguments.engine.template(arguments.tests)?;
    let run = match &run[..] {
        [] if !arguments.tests => CAMPAIGN.map(str::to_owned).to_vec(),
        run => run.to_vec(),
    };
    if !arguments.tests {
        check_campaign(&run)?;
    }
    let list: Vec<String> = (1..=arguments.shards).map(|part| part.to_string()).collect();
    let text = template
        .replace("@RUN@", &run.iter().map(|word| quoted(word)).collect::<Vec<_>>().join(" "))
        .replace("@SEEDS@", &arguments.seeds.to_string())
        .replace("@PARTS@", &arguments.shards.to_string())
        .replace("@LIST@", &list.join(", "));
    // Without arguments for the tests, a line ends with a space.
    print(text.lines().map(str::trim_end).collect::<Vec<_>>().join("\n"));
    Ok(Status::Held)
}

/// Reports wrong arguments now, instead of in every shard.
fn check_campaign(run: &[String]) -> Result<(), CliError> {
    let part = ["--shard", "--out", "--resume"];
    if let Some(option) = run.iter().find(|word| part.contains(&word.split('=').next().unwrap_or_default())) {
        return Err(CliError(format!("{option} differs between shards, and the job sets it")));
    }
    let typed = ["shakedown", "run"].into_iter().chain(run.iter().map(String::as_str));
    match Arguments::try_parse_from(typed) {
        Ok(Arguments { command: Command::Run(run), .. }) if run.keep == Some(Keep::None) => {
            Err(CliError("--keep none leaves nothing to merge".to_owned()))
        }
        Ok(_) => Ok(()),
        Err(error) => {
            let error = error.to_string();
            Err(CliError(error.trim_start_matches("error: ").trim_end().to_owned()))
        }
    }
}
