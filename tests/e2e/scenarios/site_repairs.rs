//! Misspelt settings, deleted Sites and invalid tokens deny no name.

use std::fs;

use e2e::{api::kinds, objects::SYSTEM, recorder::Recorder, sites::Sites, until_equal};
use serde_json::json;

const WEB: &str = "web.shop.galactic.svc.example.com";
const NEW: &str = "new.shop.galactic.svc.example.com";
const MISSING: &str = "missing.example.com";
const PAIRS: [(&str, &str); 2] = [("ohio", "tokyo"), ("tokyo", "ohio")];

#[test]
fn links_outlast_deleted_sites_and_invalid_tokens_until_an_unlink() {
    let mut sites = Sites::linked(&["ohio", "tokyo"], &[], &json!({"site": {"join": true}}));
    delete_sites(&mut sites);
    misspell_settings(&mut sites);
    invalidate_tokens(&mut sites);

    // The leaving site has neither Sites nor a running Pod.
    sites["ohio"].mcdns.stop();
    sites["ohio"].api().clear(kinds::SITE).expect("deleted Sites");
    sites["tokyo"].api().delete(kinds::SITE, &format!("{SYSTEM}/ohio"));
    sites.run("unlink ohio --context tokyo --no-copy --timeout 1s");
    sites["tokyo"].mcdns.until_code(WEB, "NXDOMAIN");
    sites["ohio"].mcdns.revive();
    sites["ohio"].mcdns.until_page("/readyz", |code, body| code == 503 && body.contains("is not linked"));
    sites.run("unlink ohio --context ohio --no-copy");
    assert_eq!(sites["ohio"].api().list(kinds::SITE).expect("Sites").len(), 0);
}

fn delete_sites(sites: &mut Sites) {
    let specs = |sites: &Sites| -> Vec<_> {
        let all = sites.servers().flat_map(|site| site.api().list(kinds::SITE).expect("Sites"));
        all.map(|site| (site["spec"].clone(), site["metadata"]["annotations"].clone())).collect()
    };
    let move_web = |sites: &Sites, host| {
        let address = sites["ohio"].address(host);
        sites["ohio"].deploy("shop/web", &address);
        sites["tokyo"].mcdns.until_data(WEB, &[&address]);
    };
    move_web(sites, 1);
    let (before, recorder) = (specs(sites), Recorder::start(&sites["tokyo"].mcdns, &[WEB]));
    sites["tokyo"].api().delete(kinds::SITE, &format!("{SYSTEM}/ohio"));
    sites["tokyo"].mcdns.until_page("/api/v1/findings", |_, body| body.contains("site ohio stays linked"));
    move_web(sites, 2);

    sites.servers().for_each(|site| site.api().clear(kinds::SITE).expect("deleted Sites"));
    sites["tokyo"].mcdns.until_page("/api/v1/findings", |_, body| body.contains("site tokyo stays linked"));
    for (name, _) in PAIRS {
        sites[name].mcdns.stop();
    }
    sites["ohio"].mcdns.revive();
    sites["tokyo"].replace_pod();
    for (name, _) in PAIRS {
        sites[name].mcdns.until_ready();
    }
    move_web(sites, 3);

    sites.run("link tokyo ohio");
    assert_eq!(specs(sites), before);
    sites["tokyo"].mcdns.until_page("/api/v1/findings", |code, body| code == 200 && !body.contains("stays linked"));
    recorder.finish().assert_never_denied(WEB);
}

fn misspell_settings(sites: &mut Sites) {
    let recorder = Recorder::start(&sites["tokyo"].mcdns, &[WEB]);
    for (host, name, domain) in [(5, "tokio", "galatic"), (6, "tokyo", "galactic")] {
        sites["tokyo"].mcdns.reload(&json!({"site": {"name": name}, "sources": {"discovery": {"domain": domain}}}));
        sites["tokyo"].replace_pod();
        sites["tokyo"].mcdns.until_ready();
        let address = sites["ohio"].address(host);
        sites["ohio"].deploy("shop/web", &address);
        sites["tokyo"].mcdns.until_data(WEB, &[&address]);
        sites["tokyo"].mcdns.until_page("/api/v1/findings", |code, body| {
            code == 200 && ["`tokio`", "`galatic`"].iter().all(|typo| body.contains(typo) == (name == "tokio"))
        });
    }
    recorder.finish().assert_never_denied(WEB);
}

fn invalidate_tokens(sites: &mut Sites) {
    let secret = |server: &str| format!("{SYSTEM}/mcdns-site-{server}");
    for (name, other) in PAIRS {
        sites[name].mcdns.stop();
        sites[name].api().patch(kinds::SECRET, &secret(other), "", &json!({"stringData": {"token": "expired"}}));
    }
    let address = sites["ohio"].address(4);
    sites["ohio"].deploy("shop/new", &address);
    for (name, _) in PAIRS {
        sites[name].mcdns.revive();
    }
    for (name, _) in PAIRS {
        let mcdns = &mut sites[name].mcdns;
        let findings = mcdns.until_page("/api/v1/findings", |_, body| body.contains("rejects the token"));
        assert!(findings.contains("run `mcdns link CONTEXT...`") && !findings.contains("mcdns unlink"), "{findings}");
        mcdns.until_ready();
        mcdns.until_code(MISSING, "SERVFAIL");
    }
    let recorder = Recorder::start(&sites["tokyo"].mcdns, &[NEW]);

    let _controllers = PAIRS.map(|(name, _)| {
        let mut config =
            e2e::manifests::parse(&fs::read_to_string(sites.kubeconfig()).expect("a kubeconfig")).remove(0);
        config["current-context"] = name.into();
        let file = sites.kubeconfig().with_extension(name);
        fs::write(&file, config.to_string()).expect("a writable file");
        sites[name].server.start_token_controller(&file)
    });
    sites.run("link ohio tokyo --non-expiring-token");
    sites["tokyo"].mcdns.until_data(NEW, &[&address]);
    sites.servers().for_each(|site| site.mcdns.until_code(MISSING, "NXDOMAIN"));
    recorder.finish().assert_never_denied(NEW);

    let stored =
        || sites["tokyo"].api().read(kinds::SECRET, &secret("ohio")).expect("a Secret")["data"]["token"].take();
    let issued =
        || Some(sites["ohio"].api().read(kinds::SECRET, "mcdns-site-tokyo/mcdns-token").ok()?["data"]["token"].take());
    let token = stored();
    sites.run("link ohio tokyo");
    assert_eq!((stored(), issued()), (token.clone(), Some(token.clone())));
    sites.run("link ohio tokyo --non-expiring-token=false");
    assert_ne!(stored(), token);
    until_equal("the old token is revoked", &None, issued);
}
