//! What an operator and an application team see of an installation.

use e2e::node::{OHIO, with_clusters};

use super::{NAME, name_of, prepare_host, server_pods, until_served};

const AS_VIEWER: &str = "export KUBECONFIG=viewer.yaml";

#[test]
fn a_team_sees_its_problems_and_cannot_act() {
    with_clusters([OHIO], |[cluster]| {
        let terminal = &cluster.terminal;
        prepare_host(&cluster, "kube-federation-system");
        terminal.run(
            "helm install mcdns deploy/chart --values values.yaml --set hostMember.events=true \
               --set-json 'rbac.viewers=[{\"kind\": \"ServiceAccount\", \"name\": \"team\", \"namespace\": \"shop\"}]' \
               --set domain.nameServer=192.0.2.53
             kubectl -n shop create serviceaccount team
             token=$(kubectl -n shop create token team)
             kubectl config view --raw --flatten > viewer.yaml
             kubectl --kubeconfig viewer.yaml config set-credentials team --token $token
             kubectl --kubeconfig viewer.yaml config set-context --current --user team --namespace shop",
        );
        cluster.provision_load_balancers();
        until_served(&cluster, &[OHIO.web]);
        let shows = |script: &str, text: &str| {
            terminal.until_success(&format!("({script}) > shown 2>&1 || true; cat shown >&2; grep -qF '{text}' shown"));
        };
        let viewer_sees = |script: &str, text: &str| shows(&format!("{AS_VIEWER}; {script}"), text);
        terminal.run("mcdns status --wait --timeout 2m");
        viewer_sees("mcdns status", "Verdict: ok");
        viewer_sees("mcdns explain service/web", NAME);
        let pods = server_pods(&cluster);
        for pod in &pods {
            shows(&format!("kubectl exec {} -- mcdns status", name_of(pod)), "Verdict: ok");
        }
        viewer_sees(
            "timeout 5 mcdns dashboard --no-browser | { read -r url; kubectl --kubeconfig /dev/null --server $url get --raw /ui/names; }",
            "href=\"/ui/findings\"",
        );

        let context = "--context $(kubectl config current-context)";
        viewer_sees("mcdns cordon host", "forbidden");
        viewer_sees(&format!("mcdns release 0123456789abcdef {context}"), "you may only read");
        viewer_sees("mcdns dnssec rollover example.com", "you may only read");
        let proxy = format!("/api/v1/namespaces/kube-federation-system/pods/{}:8080/proxy/api/v1", name_of(&pods[0]));
        for action in ["clusters/host/cordon", "holds/0123456789abcdef/release", "dnssec/example.com/rollover"] {
            viewer_sees(
                &format!("kubectl create --raw {proxy}/{action} -f /dev/null"),
                "cannot create resource \"pods/proxy\"",
            );
        }
        viewer_sees("kubectl -n kube-federation-system get secrets", "forbidden");

        terminal.run("kubectl -n shop scale deployment web --replicas 0");
        shows("kubectl -n shop describe service web", "Warning");
        shows("kubectl get domain", "Warning");
        terminal.run("kubectl scale deployment mcdns --replicas 0");
        shows("mcdns status || echo code $?", "code 1");
        viewer_sees("mcdns status", "no Pod is ready");
    });
}
