//! Where the programs are that scenarios start.

use std::{
    env,
    path::{Path, PathBuf},
    process::Command,
    sync::OnceLock,
};

/// Overrides [`mcdns`], for benchmarks.
pub static MCDNS: OnceLock<PathBuf> = OnceLock::new();

/// The API server: what `MCDNS_E2E_API_SERVER` names, else the pinned one.
#[track_caller]
pub fn kube_apiserver() -> PathBuf {
    let other = env::var_os("MCDNS_E2E_API_SERVER").map(PathBuf::from);
    other.unwrap_or_else(|| tools::KUBE_APISERVER.path())
}

/// `kubectl`.
#[track_caller]
pub fn kubectl() -> PathBuf {
    tools::KUBECTL.path()
}

/// `helm`.
#[track_caller]
pub fn helm() -> PathBuf {
    tools::HELM.path()
}

/// The OpenTelemetry Collector.
#[track_caller]
pub fn otelcol() -> PathBuf {
    tools::COLLECTOR.path()
}

/// The library of Debian's `libfaketime` that is put before the system's clock.
#[track_caller]
pub fn faketime() -> PathBuf {
    let folders = std::fs::read_dir("/usr/lib").expect("a folder of libraries");
    let mut files = folders.flatten().map(|folder| folder.path().join("faketime/libfaketime.so.1"));
    let found = files.find(|file| file.is_file());
    found.unwrap_or_else(|| panic!("libfaketime is missing; `cargo xtask e2e` installs what the tests need"))
}

/// The program under test: what `MCDNS_E2E_PROGRAM` names, else the one of the build that has these tests.
#[track_caller]
pub fn mcdns() -> PathBuf {
    if let Some(program) = MCDNS.get().cloned().or_else(|| env::var_os("MCDNS_E2E_PROGRAM").map(PathBuf::from)) {
        return program;
    }
    let own = env::current_exe().expect("a program");
    let mut candidates = own.ancestors().map(|folder| folder.join("mcdns"));
    candidates.find(|program| program.is_file()).expect("mcdns is missing; `cargo xtask e2e` builds it")
}

/// Another version of it: what `MCDNS_E2E_OTHER_VERSION` names, else the last release. Fails if that is the same binary.
#[track_caller]
pub fn other_version() -> PathBuf {
    let other = env::var_os("MCDNS_E2E_OTHER_VERSION").map_or_else(|| tools::LAST_RELEASE.path(), PathBuf::from);
    let read = |file: &Path| std::fs::read(file).unwrap_or_else(|error| panic!("{}: {error}", file.display()));
    assert!(read(&other) != read(&mcdns()), "{} is the program under test, not another version", other.display());
    other
}

/// The top of the repository.
pub fn repository() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../..")
}

/// Runs a command to its end, and gives what it wrote to standard output; fails with what it wrote elsewhere.
#[track_caller]
pub fn output(command: &mut Command) -> String {
    match try_output(command) {
        Ok(stdout) => stdout,
        Err(error) => panic!("{command:?}: {error}"),
    }
}

/// Like [`output`], but returns a failure, with the exit status and both streams.
pub fn try_output(command: &mut Command) -> Result<String, String> {
    let output = command.output().map_err(|error| error.to_string())?;
    let [stdout, stderr] = [&output.stdout, &output.stderr].map(|octets| String::from_utf8_lossy(octets));
    if output.status.success() { Ok(stdout.into_owned()) } else { Err(format!("{}\n{stdout}{stderr}", output.status)) }
}
