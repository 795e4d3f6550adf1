//! Packs and unpacks the directory of a host. Only its own programs can reach that, so `tar` runs there.

use std::io::{self, Write};
use std::path::Path;
use std::rc::Rc;

use shakedown_simulator::stand_ins::installed::find_program;
use tokio::io::AsyncWriteExt;

use super::host::{Host, Running};
use super::keeper::protocol::Program;

/// `options` end in `f`, such as `-czf`.
pub(crate) async fn pack(
    host: &Rc<dyn Host>,
    directory: &Path,
    options: &str,
    archive: &mut impl Write,
) -> io::Result<()> {
    let Running { output, errors, ended, .. } = tar(host, directory, &[options, "-", "."])?;
    let (copied, ()) = tokio::join!(output.copy_to(archive), errors.for_each(|_| {}));
    copied.and(ended.await.map_err(io::Error::other))
}

/// The files get the present time.
pub(crate) async fn unpack(host: &Rc<dyn Host>, directory: &Path, archive: &[u8]) -> io::Result<()> {
    let Running { mut input, ended, .. } = tar(host, directory, &["-xmpf", "-"])?;
    input.write_all(archive).await?;
    drop(input);
    ended.await.map_err(io::Error::other)
}

fn tar(host: &Rc<dyn Host>, directory: &Path, arguments: &[&str]) -> io::Result<Running> {
    let tar = find_program(Path::new("tar")).ok_or_else(|| io::Error::other("it is not installed"))?;
    let mut words = vec![tar.display().to_string()];
    words.extend(arguments.iter().map(|word| (*word).to_owned()));

    Rc::clone(host).run(&Program {
        words,
        env: [].into(),
        unset: Vec::new(),
        directory: directory.to_owned(),
        home: None,
        is_in_image: false,
    })
}
