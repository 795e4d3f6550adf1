//! Parses the command line, and calls its subcommand.

mod guide;
#[cfg(test)]
mod reference;

use std::process::ExitCode;

use clap::{CommandFactory, FromArgMatches, Parser, Subcommand, ValueEnum};

#[cfg(unix)]
use crate::campaign::maelstrom;
use crate::campaign::{doctor, explore, hunt, merge, run};
use crate::failure::{keep, open, replay, report, shrink};
use crate::options::list;
use crate::output::{self, CliError, Status, print};
use crate::setup::{ci, init, new};
use crate::{check, compare, learn};

/// Tests distributed systems under faults, and decides which guarantees held
#[derive(Parser)]
#[command(name = "shakedown", version, max_term_width = 100)]
pub(crate) struct Arguments {
    #[command(subcommand)]
    command: Command,
    /// Output format: text, or one JSON object per line
    #[arg(long, global = true, value_enum, default_value_t = Format::Text, hide_short_help = true, display_order = 100)]
    format: Format,
}

#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Format {
    Text,
    Json,
}

// `defer` builds only the arguments of the command that runs, which shortens the start.
#[derive(Subcommand)]
#[command(defer = true)]
enum Command {
    /// Run a system under faults and judge it, or the default suite
    Run(run::RunArguments),
    /// Set a Rust project up for simulated tests, with a first test
    Init(init::InitArguments),
    /// Write starter files for a server or a model in any language
    New(new::NewArguments),
    /// Test a node that was written for Maelstrom or Gossip Glomers
    #[cfg(unix)]
    #[command(subcommand)]
    Maelstrom(maelstrom::MaelstromCommand),
    /// Decide whether recorded histories are linearizable, causal …
    Check(check::CheckArguments),
    /// Show the report of a run in a browser
    Open(open::OpenArguments),
    /// Run a recorded plan again, and compare the results
    Replay(replay::ReplayArguments),
    /// Measure guarantees and costs of modes under the same failures
    Compare(compare::CompareArguments),
    /// Remove the faults and operations that a failure does not need
    Shrink(shrink::ShrinkArguments),
    /// Keep a failure as a regression test, or accept it as known
    Keep(keep::KeepArguments),
    /// Write the report of a run again, or export it for other tools
    Report(report::ReportArguments),
    /// Merge the results of machines that each ran one --shard
    Merge(merge::MergeArguments),
    /// Print a job for GitHub, GitLab, Slurm or Kubernetes
    Ci(ci::CiArguments),
    /// Measure how quickly planted defects are found
    Hunt(hunt::HuntArguments),
    /// Try every order of a few events in a small cluster
    Explore(explore::ExploreArguments),
    /// Explain an idea of distributed systems, or give exercises
    Learn(learn::LearnArguments),
    /// Check that simulated runs repeat, and name the first difference
    Doctor(doctor::DoctorArguments),
    /// Print a completion script for a shell
    Completions {
        /// The shell
        #[arg(value_enum)]
        shell: clap_complete::Shell,
    },
    /// Print the manual page: `shakedown man | man -l -`
    Man,
    /// List systems, modes, workloads, faults, models and defects
    List(list::ListArguments),
}

/// Runs the command that the arguments of this process name.
pub fn main() -> ExitCode {
    shakedown_processes::serve_if_keeper();

    let matches = guide::with_grouped_help(Arguments::command()).try_get_matches();
    let arguments = match matches.and_then(|matches| Arguments::from_arg_matches(&matches)) {
        Ok(arguments) => arguments,
        Err(error) => {
            // clap also returns `--help` and `--version` as errors. They go to standard output, and succeed.
            let _ = error.print();
            #[cfg(unix)]
            if error.use_stderr() && std::env::args_os().nth(1).is_some_and(|command| command == "maelstrom") {
                return ExitCode::from(maelstrom::USAGE);
            }
            return ExitCode::from(if error.use_stderr() { Status::Bad as u8 } else { Status::Held as u8 });
        }
    };

    let json = arguments.format == Format::Json;
    let outcome = match arguments.command {
        Command::Run(arguments) => arguments.with_command().and_then(|arguments| run::run(&arguments, json)),
        Command::Init(arguments) => init::init(&arguments),
        Command::Open(arguments) => open::open(&arguments),
        Command::New(arguments) => new::new(&arguments),
        #[cfg(unix)]
        Command::Maelstrom(command) => return maelstrom::maelstrom(&command, json),
        Command::Check(arguments) => arguments.with_latest_run().and_then(|arguments| check::check(&arguments, json)),
        Command::Replay(arguments) => replay::replay(&arguments, json),
        Command::Compare(arguments) => compare::compare(&arguments, json),
        Command::Shrink(arguments) => shrink::run(&arguments, json),
        Command::Keep(arguments) => keep::keep(&arguments, json),
        Command::Report(arguments) => report::report(&arguments),
        Command::Merge(arguments) => merge::merge(&arguments, json),
        Command::Ci(arguments) => ci::ci(&arguments, Arguments::command()),
        Command::Hunt(arguments) => hunt::hunt(&arguments, json),
        Command::Explore(arguments) => explore::explore(&arguments, json),
        Command::Learn(arguments) => learn::learn(&arguments),
        Command::Doctor(arguments) => doctor::doctor(&arguments, json),
        Command::Completions { shell } => {
            let mut text = Vec::new();
            clap_complete::generate(shell, &mut Arguments::command(), "shakedown", &mut text);
            print(String::from_utf8_lossy(&text).trim_end());
            Ok(Status::Held)
        }
        Command::Man => manual(),
        Command::List(arguments) => list::list(&arguments, json),
    };

    // A command whose output could not be written has failed, whatever its verdict.
    let written = output::first_error().map_or(Ok(()), |error| Err(CliError(format!("standard output: {error}"))));
    match outcome.and_then(|status| written.map(|()| status)) {
        Ok(status) => ExitCode::from(status as u8),
        Err(CliError(message)) => {
            output::print_error(&message);
            ExitCode::from(Status::Bad as u8)
        }
    }
}

/// The manual page, with a section for each subcommand.
fn manual() -> Result<Status, CliError> {
    let mut text = Vec::new();
    let program = Arguments::command();
    clap_mangen::Man::new(program.clone()).render(&mut text)?;
    for command in program.get_subcommands().filter(|command| command.get_name() != "help") {
        clap_mangen::Man::new(command.clone()).render_synopsis_section(&mut text)?;
        clap_mangen::Man::new(command.clone()).render_options_section(&mut text)?;
    }
    print(String::from_utf8_lossy(&text).trim_end());
    Ok(Status::Held)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_short_help_fits_a_screen() {
        let mut program = guide::with_grouped_help(Arguments::command()).term_width(80);
        program.build();

        let mut commands = vec![program];
        while let Some(mut command) = commands.pop() {
            let help = command.render_help().to_string();
            assert!(help.lines().count() <= 24, "{help}");
            commands.extend(command.get_subcommands().filter(|inner| inner.get_name() != "help").cloned());
        }
    }

    /// With `defer`, a doc comment on a struct of arguments would replace the help text of its command.
    #[test]
    fn arguments_do_not_replace_the_description_of_their_command() {
        let (lazy, mut built) = (Arguments::command(), Arguments::command());
        built.build();
        for (lazy, built) in lazy.get_subcommands().zip(built.get_subcommands()) {
            assert_eq!((lazy.get_about(), lazy.get_long_about()), (built.get_about(), built.get_long_about()));
        }
    }
}
