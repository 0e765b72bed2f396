//! The examples in the help texts. A test parses each of them.

pub(super) const TOP_EXAMPLES: &str = "\
Examples:
  mcdns demo
      Serve the built-in demo federation on 127.0.0.1:5300
  mcdns try --context ohio-1 --context tokyo-1 --zone example.com
      Serve the names of your own clusters there, without changing them
  mcdns records deploy/demo/two-regions
      Print the zones of the demo federation
  mcdns explain web.shop.galactic.svc.example.com deploy/demo/two-regions
      Explain the answer for a name

Exit codes: 0 success; 1 the command has found a problem, which its --help describes;
2 invalid usage, settings or input, or a server that cannot be asked.
Install the binary as `kubectl-mcdns` on the PATH to run it as `kubectl mcdns`.
The manual starts at docs/README.md in the source tree.";

pub(super) const DEMO_EXAMPLES: &str = "\
Examples:
  mcdns demo
      Serve on 127.0.0.1:5300
  mcdns demo --listen 127.0.0.1:0 --admin 127.0.0.1:0
      Serve on free ports, which are printed at start-up";

pub(super) const RUN_EXAMPLES: &str = "\
Examples:
  mcdns run deploy/demo/two-regions
      Serve DNS on 127.0.0.1:5300 and the admin endpoints on 127.0.0.1:8080
  mcdns run /srv/federation --listen 192.0.2.1:53 --listen [::1]:53 --state-dir state
      Serve on port 53 with persistent state
  mcdns run /srv/federation --hosts /srv/federation.hosts
      Resolve load balancer host names from a hosts file
  mcdns run --kubeconfig /etc/mcdns/kubeconfig --state-dir /srv/mcdns
      Watch the kubeconfig's host cluster and all its members
  mcdns run --skydns http://127.0.0.1:2379 --skydns-zone example.org
      Serve the etcd keys that external-dns writes, like the CoreDNS etcd plugin
  mcdns run --settings /etc/mcdns.yaml --log-format json
      Read a settings file and log in JSON";

pub(super) const SERVE_EXAMPLES: &str = "\
Examples:
  mcdns serve zones/examples/example.com.zone
      Serve one zone on 127.0.0.1:5300
  mcdns serve /etc/zones/example.com.zone /etc/zones/example.net.zone --listen 0.0.0.0:53
      Serve two zones on all IPv4 addresses
  mcdns serve zones/examples/example.com.zone --state-dir state
      Serve IXFR across restarts, including changes made while the server was down
  mcdns serve zones/examples/example.com.zone --listen 127.0.0.1:0 --admin 127.0.0.1:0
      Serve on free ports, which are printed at start-up";

pub(super) const RECORDS_EXAMPLES: &str = "\
Examples:
  mcdns records deploy/demo/two-regions
      Print each zone in zone file format
  mcdns records deploy/demo/two-regions --zone example.com
      Print one zone
  mcdns records deploy/demo/bare-metal -o yaml
      Print the objects and their status as YAML
  mcdns records --context host
      Read the live host cluster
  mcdns records /srv/federation -o json --hosts /srv/federation.hosts
      Print JSON, resolving host names from a file";

pub(super) const CHECK_EXAMPLES: &str = "\
Examples:
  mcdns check deploy/demo/two-regions
      Validate a federation directory
  mcdns check /etc/mcdns.yaml zones/examples/example.com.zone
      Validate a settings file and a zone file
  mcdns check -o json /srv/federation
      Print JSON
  mcdns check --delegation example.com
      Check that the parent zone and the servers of example.com agree
  mcdns check --delegation example.com zones/examples/example.com.zone --server 192.0.2.1
      Compare a zone file with a server before the parent delegates the zone
  mcdns check --delegation corp.example --parent 10.0.0.53 --resolver 10.0.0.54
      Check a private zone whose parent is served by 10.0.0.53";

pub(super) const LOOKUP_EXAMPLES: &str = "\
Examples:
  mcdns lookup web.shop.galactic.svc.example.com --server 127.0.0.1:5300
      Query one server for A and AAAA records
  mcdns lookup web.shop.galactic.svc.example.com AAAA --server 192.0.2.1 --server 192.0.2.2
      Check that two servers agree
  mcdns lookup example.com SOA --settings /etc/mcdns.yaml
      Compare the SOA serial on every server in the settings";

pub(super) const EXPLAIN_EXAMPLES: &str = "\
Examples:
  mcdns explain web.shop.galactic.svc.example.com deploy/demo/two-regions
      Compute the answer from a directory
  mcdns explain service/web -n shop
      Show where a Service exists, whether it is selected, and its names
  mcdns explain web.shop.galactic.svc.example.com
      Query the running server at 127.0.0.1:8080
  mcdns explain web.shop.galactic.svc.example.com --client 198.51.100.7
      Show where this client is located, and which pools it gets
  mcdns explain web.shop.galactic.svc.example.com --history --type A
      Show what changed, when and why
  mcdns explain web.shop.galactic.svc.example.com -o json --admin 127.0.0.1:9080
      Query another admin address and print JSON";

pub(super) const SETTINGS_EXAMPLES: &str = "\
Examples:
  mcdns settings
      Show defaults and environment variables
  mcdns settings --context host
      Show the settings that are installed in a cluster
  mcdns settings --settings /etc/mcdns.yaml --listen 192.0.2.1:53
      Override a settings file with a flag";

pub(super) const COMPLETIONS_EXAMPLES: &str = "\
Examples:
  mcdns completions bash
      Save it as /etc/bash_completion.d/mcdns, or load it with `source <(mcdns completions bash)`
  mcdns completions zsh
      Save it as _mcdns in a directory on $fpath
  mcdns completions fish
      Save it as ~/.config/fish/completions/mcdns.fish";
