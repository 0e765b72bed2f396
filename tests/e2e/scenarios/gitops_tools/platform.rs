//! A host cluster, its members, and an operator with a Git repository that is served over HTTP.

use std::{
    cell::RefCell,
    fs,
    io::Write as _,
    path::{Path, PathBuf},
    process::{Command, Stdio},
    thread,
};

use axum::{Router, body::Bytes};
use e2e::{
    World,
    api::{RUNTIME, kinds},
    programs,
    server::{ADMINISTRATOR, tail},
};
use http::{HeaderMap, Method, Uri, header};
use support::process::{Process, logged, tool};
use tokio::net::TcpListener;

use super::pods::Pods;
use crate::{gitops::Guide, tutorials::Shell};

/// The repository in the files of `deploy/gitops`.
const EXAMPLE_URL: &str = "https://git.example.com/platform.git";

pub(super) struct Platform {
    daemons: RefCell<Vec<Process>>,
    logs: RefCell<Vec<PathBuf>>,
    /// The Pods in the host cluster.
    pub(super) pods: Pods,
    pub(super) guide: Guide,
    pub(super) home: PathBuf,
    /// An administrator's access to the host cluster.
    pub(super) kubeconfig: PathBuf,
    shell: Shell,
    pub(super) world: World,
}

impl Platform {
    /// The first of the `contexts` is that of the host cluster.
    pub(super) fn start(contexts: &[&str]) -> Self {
        let mut world = World::empty(contexts.len() - 1);
        let pods = Pods::start(&mut world, 0);
        let mut daemons = Vec::new();
        if contexts.len() > 1 {
            let kubeconfig = world.kubeconfig("c1", ADMINISTRATOR);
            daemons.push(world.member(1).start_token_controller(&kubeconfig));
        }
        let urls =
            (0..contexts.len()).map(|number| format!("https://127.0.0.1:{}", world.port(number).expect("a port")));
        let urls: Vec<String> = urls.collect();
        let contexts: Vec<_> = contexts.iter().zip(&urls).map(|(name, url)| (*name, &**url, ADMINISTRATOR)).collect();
        let home = world.folder("operator");
        let shell = Shell::with_kubeconfig(home.clone(), world.kubeconfig_for(&contexts));
        shell.run(&format!(
            "mkdir ~/checkout
            cp -R deploy ~/checkout
            sed -i 's|{EXAMPLE_URL}|{}/platform|' ~/checkout/deploy/gitops/*.yaml
            git config --global user.name Test
            git config --global user.email test@example.com
            git init --quiet --initial-branch main ~/platform",
            serve_repositories(&home)
        ));
        let kubeconfig = world.kubeconfig("host", ADMINISTRATOR);
        Self {
            daemons: RefCell::new(daemons),
            logs: RefCell::default(),
            pods,
            guide: Guide::read(),
            home,
            kubeconfig,
            shell,
            world,
        }
    }

    /// Runs a script in the Git repository, and returns its standard output.
    #[track_caller]
    pub(super) fn run(&self, script: &str) -> String {
        let project = programs::repository();
        self.shell.run(&format!("MCDNS=~/checkout\nPROJECT='{}'\ncd ~/platform\n{script}", project.display()))
    }

    /// Writes a file in the Git repository.
    pub(super) fn write(&self, path: &str, content: &(impl ToString + ?Sized)) {
        fs::write(self.home.join("platform").join(path), content.to_string()).expect("a writable file");
    }

    /// Commits all changes.
    pub(super) fn commit(&self) {
        self.run("git add --all; git commit --quiet --allow-empty --message Change");
    }

    pub(super) fn head(&self) -> String {
        self.run("git rev-parse HEAD").trim().to_owned()
    }

    /// Installs the CRDs in the files of a folder that match a pattern, and waits until they are served.
    pub(super) fn install_crds(&self, folder: &Path, pattern: &str) {
        self.run(&format!(
            r#"for file in '{}'/{pattern}; do kubectl apply --server-side --filename "$file"; done"#,
            folder.display()
        ));
        for definition in self.world.host().list(kinds::DEFINITION).expect("the CRDs") {
            let name = definition["metadata"]["name"].as_str().expect("a name");
            self.world.until_condition(kinds::DEFINITION, name, "Established", "True", "InitialNamesAccepted");
        }
    }

    /// Returns a command for a controller of the host cluster, with a home directory of its own.
    pub(super) fn controller(&self, program: &Path) -> Command {
        let folder = self.world.folder("controller");
        let mut command = Command::new(program);
        command.env_clear().env("PATH", format!("{}:/usr/bin:/bin", self.home.display()));
        command.env("HOME", &folder).env("TMPDIR", &folder).env("KUBECONFIG", &self.kubeconfig);
        command.env("AWS_EC2_METADATA_DISABLED", "true").env("GOGC", "300").current_dir(folder);
        command
    }

    /// Runs a program until the end of the test.
    pub(super) fn spawn(&self, name: &str, command: &mut Command) {
        let log = self.home.join(format!("{name}.log"));
        self.daemons.borrow_mut().push(Process::spawn_group(logged(command, &log)));
        self.logs.borrow_mut().push(log);
    }
}

impl Drop for Platform {
    #[allow(clippy::print_stderr, reason = "it explains a failure")]
    fn drop(&mut self) {
        if thread::panicking() {
            for log in self.logs.get_mut() {
                eprintln!("--- {}\n{}", log.display(), tail(log));
            }
        }
    }
}

/// Serves the repositories in a folder, because Flux reads no `file` URL. Returns the URL of the folder.
fn serve_repositories(folder: &Path) -> String {
    let folder = folder.to_owned();
    let respond = async move |method: Method, uri: Uri, headers: HeaderMap, body: Bytes| {
        let backend = move || git_backend(&folder, &method, &uri, &headers, &body);
        tokio::task::spawn_blocking(backend).await.expect("a response")
    };
    let listener = RUNTIME.block_on(TcpListener::bind("127.0.0.1:0")).expect("a port");
    let url = format!("http://{}", listener.local_addr().expect("an address"));
    RUNTIME.spawn(axum::serve(listener, Router::new().fallback(respond)).into_future());
    url
}

/// Runs Git's CGI program for one request.
fn git_backend(folder: &Path, method: &Method, uri: &Uri, headers: &HeaderMap, body: &[u8]) -> (HeaderMap, Vec<u8>) {
    let field = |name| headers.get(name).and_then(|value| value.to_str().ok()).unwrap_or_default();
    let mut git = tool("git");
    git.arg("http-backend").env("GIT_PROJECT_ROOT", folder).envs([
        ("GIT_HTTP_EXPORT_ALL", "1"),
        ("REQUEST_METHOD", method.as_str()),
        ("PATH_INFO", uri.path()),
        ("QUERY_STRING", uri.query().unwrap_or_default()),
        ("CONTENT_TYPE", field(header::CONTENT_TYPE)),
        ("HTTP_CONTENT_ENCODING", field(header::CONTENT_ENCODING)),
    ]);
    let mut child = git.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().expect("Git");
    child.stdin.take().expect("a pipe").write_all(body).expect("a running Git");
    let output = child.wait_with_output().expect("a response").stdout;
    let end = output.windows(4).position(|octets| octets == b"\r\n\r\n").expect("a header");
    let head = String::from_utf8_lossy(&output[..end]);
    let content_type = head.lines().find_map(|line| line.strip_prefix("Content-Type: "));
    let fields = content_type.map(|value| (header::CONTENT_TYPE, value.parse().expect("a field")));
    (fields.into_iter().collect(), output[end + 4..].to_vec())
}
