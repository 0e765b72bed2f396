//! The console in a real browser. The screenshots are left in `target/tmp/screenshots`.

#![allow(clippy::unwrap_used, reason = "a test fails by a panic")]

use std::{fs, path::Path};

use serde_json::{Value, json};
use support::{
    federation::{Federation, Shape},
    free_address,
};

use crate::{
    browser::{Browser, ENTER, PASTE},
    program::{Program, Scratch, curl, edit, eventually, replace, set_ohio_ready, text, until_equal},
};

pub(crate) const DEMO: &str = "deploy/demo/two-regions";
pub(crate) const WEB: &str = "web.shop.galactic.svc.example.com";
const PUBLISH: &str = "publish: {manager: prod, to: [{name: route53, zones: [example.com], memory: {}}]}";
const PHONE_WIDTH: u32 = 390;
const PHONE_HEIGHT: u32 = 844;
const DESKTOP_WIDTH: u32 = 1280;
const DESKTOP_HEIGHT: u32 = 800;
/// The start of each box whose content does not fit: the page sideways, a cell, or any box that scrolls or clips.
const CLIPPED: &str = "[document.documentElement, ...document.querySelectorAll('main :not(input, select, svg, svg *)')]
    .filter(one => {
        const clips = getComputedStyle(one).overflow !== 'visible';
        const isTooWide = one.scrollWidth > one.clientWidth + 1;
        const isTooTall = one.scrollHeight > one.clientHeight + 1;
        return clips ? isTooWide || isTooTall : isTooWide && one.matches('html, .card, td');
    })
    .map(one => one.outerHTML.slice(0, 200))";
/// The cells whose label for narrow screens is not the heading of their column.
const MISLABELLED_CELLS: &str = "[...document.querySelectorAll('td')]
    .filter(one => one.dataset.head !== one.closest('table').rows[0].cells[one.cellIndex].textContent)
    .map(one => one.outerHTML)";
/// The regions of the traffic picture whose tiles end before the right edge of the card's content.
const SHORT_BRANCHES: &str = "[...document.querySelectorAll('.region')]
    .filter(one => [...one.querySelectorAll('.tile')]
        .every(tile => tile.getBoundingClientRect().right < one.closest('.card').getBoundingClientRect().right - 24))
    .map(one => one.innerText)";
/// The commands that have no button to copy them.
const UNCOPYABLE: &str = "[...document.querySelectorAll('code')].map(one => one.textContent)
    .filter(text => /^(mcdns|kubectl|helm) /.test(text))
    .filter(text => ![...document.querySelectorAll('button')].some(one => one.dataset.copy === text))";
pub(crate) const NONE: [String; 0] = [];
const MARKUP: &str = "</pre><img src=x onerror=window.injected=1><script>window.injected=1</script>";

pub(crate) fn open(browser: &Browser, program: &Program, path: &str) {
    browser.open(&format!("http://{}{path}", program.admin));
}

pub(crate) fn with_settings(scratch: &Scratch, federation: &Path, settings: &str) -> Program {
    fs::write(scratch.path("settings.yaml"), format!("version: 1\n{settings}\n")).unwrap();
    Program::run_with(&[text(federation), "--settings", text(&scratch.path("settings.yaml"))])
}

pub(crate) fn list(items: impl IntoIterator<Item = Value>) -> String {
    json!({"apiVersion": "v1", "kind": "List", "items": items.into_iter().collect::<Vec<_>>()}).to_string()
}

pub(crate) fn endpoint(name: &str, host: &str, record_type: &str, target: &str) -> Value {
    json!({"apiVersion": "multiclusterdns.kubefed.io/v1alpha1", "kind": "DNSEndpoint",
        "metadata": {"name": name, "namespace": "shop"},
        "spec": {"endpoints": [{"dnsName": host, "recordType": record_type, "targets": [target]}]}})
}

/// Opens each page, checks what holds for all, and saves its picture.
pub(crate) fn visit(browser: &Browser, program: &Program, series: &str, pages: &[(&str, &str, &str)]) {
    for (name, path, expected) in pages {
        open(browser, program, path);
        browser.until_text("#connection", "Live");
        browser.until_text("main", expected);
        browser.screenshot(&format!("{series}-{name}"));
        for width in [PHONE_WIDTH, DESKTOP_WIDTH] {
            browser.set_width(width);
            assert_eq!(browser.evaluate(CLIPPED), json!([]), "{path} at {width}");
        }
        assert_eq!(browser.evaluate(MISLABELLED_CELLS), json!([]), "{path}");
        assert_eq!(browser.evaluate(UNCOPYABLE), json!([]), "{path}");
        let quoted_command = "document.body.innerText.match(/.*`(mcdns|kubectl|helm) .*/)";
        assert_eq!(browser.evaluate(quoted_command), Value::Null, "{path}");
        let unnamed = "[...document.querySelectorAll('a, button, select, input:not([type=hidden])')]
            .filter(one => !one.labels?.length && !one.ariaLabel && !one.textContent.trim()).length";
        assert_eq!(browser.evaluate(unnamed), 0, "{path} has controls without a name");
        let foreign =
            "performance.getEntriesByType('resource').filter(one => !one.name.startsWith(location.origin)).length";
        assert_eq!(browser.evaluate(foreign), 0, "{path}");
        assert!(program.page(path).1.len() < 300_000, "{path}");
        assert_eq!(browser.complaints(), NONE, "{path}");
    }
}

/// Starts the demo, and opens the console that it prints. Returns the file whose removal stops the backend in Ohio.
pub(crate) fn open_demo(browser: &Browser) -> (Program, String) {
    let demo = Program::start(&["demo", "--listen", "127.0.0.1:0", "--admin", "127.0.0.1:0"]);
    let printed = eventually("the demo prints its hints", || {
        Some(demo.stdout()).filter(|all| all.contains("Ctrl-C")).ok_or("not yet")
    });
    let marker = printed.split_once("  rm '").unwrap().1.split_once('\'').unwrap().0;
    browser.open(printed.split_once("console ").unwrap().1.lines().next().unwrap());
    (demo, marker.to_owned())
}

/// Checks that the overview shows what is down and its fix without scrolling, and on a desktop also the picture.
fn check_first_screen(browser: &Browser, series: &str) {
    let outage = ["#impact", "#attention .cause", "#attention .fix"];
    for (width, height, picture) in
        [(PHONE_WIDTH, PHONE_HEIGHT, None), (DESKTOP_WIDTH, DESKTOP_HEIGHT, Some("#traffic"))]
    {
        browser.set_viewport(width, height);
        browser.screenshot(&format!("{series}-first-screen-{width}"));
        for selector in outage.into_iter().chain(picture) {
            let bounds =
                browser.evaluate(&format!("document.querySelector('{selector}').getBoundingClientRect().toJSON()"));
            let [left, top, right, bottom] =
                ["left", "top", "right", "bottom"].map(|side| bounds[side].as_f64().unwrap());
            let is_visible = 0.0 <= left && right <= f64::from(width) && 0.0 <= top && bottom <= f64::from(height);
            assert!(is_visible && top < bottom, "{selector} at {width}: {bounds}");
        }
        assert_eq!(browser.evaluate("scrollY"), 0);
        assert_eq!(browser.evaluate(CLIPPED), json!([]), "at {width}");
        assert_eq!(browser.evaluate(SHORT_BRANCHES), json!([]), "at {width}");
    }
}

#[test]
fn the_first_screen_has_the_outage_and_its_fix_at_both_widths() {
    let browser = Browser::start();
    let (_demo, marker) = open_demo(&browser);
    browser.until_text("#attention", "Nothing needs attention");
    fs::remove_file(&marker).unwrap();
    browser.until_text("#impact", "shop/hello is served elsewhere");
    browser.until_text("#attention .fix", "mcdns explain hello.");
    check_first_screen(&browser, "backend");

    set_ohio_ready(Path::new(&marker).ancestors().nth(2).unwrap(), false);
    browser.until_text("#impact", "us-east-2 is down");
    browser.until_text("#attention", "Installation: error");
    browser.until_text("[data-pool=ohio-2]", "Down");
    check_first_screen(&browser, "region");
}

#[test]
fn a_command_is_copied_with_and_without_the_clipboard_api() {
    let browser = Browser::start();
    let (demo, marker) = open_demo(&browser);
    fs::remove_file(marker).unwrap();
    let command = format!("mcdns explain hello.shop.galactic.svc.example.com --admin {}", demo.admin);
    // Browsers give the API to loopback addresses, so the test removes it as plain HTTP does elsewhere.
    for preparation in ["null", "delete Navigator.prototype.clipboard"] {
        open(&browser, &demo, "/");
        browser.until_text("#attention .fix", &command);
        // Replaces what the previous round has copied.
        browser.type_into("#find", "other\u{e009}ax");
        browser.evaluate(preparation);
        // The button shows its result only briefly, so the page records it.
        browser.evaluate(
            "new MutationObserver(() => window.result ??= document.querySelector('.fix .copy').innerText.match(/.*opied/)?.[0])
                .observe(document.body, {childList: true, subtree: true})",
        );
        browser.click("#attention .fix .copy");
        until_equal("the result", &json!("Copied"), || browser.evaluate("window.result"));
        assert_eq!(browser.evaluate("getSelection().toString()"), "");
        browser.type_into("#find", PASTE);
        until_equal("the pasted text", &json!(command), || browser.evaluate("document.querySelector('#find').value"));
    }
    assert_eq!(browser.evaluate("'clipboard' in navigator"), false);
    assert_eq!(browser.complaints(), NONE);
}

#[test]
fn stopping_a_backend_changes_the_pages_without_a_reload() {
    let browser = Browser::start();
    let (demo, marker) = open_demo(&browser);
    browser.until_text("#attention", "Nothing needs attention");
    browser.until_text("#connection", "Live");
    browser.evaluate("window.isSameDocument = true, document.querySelector('[data-pool=ohio-2]').focus()");

    fs::remove_file(&marker).unwrap();
    for part in ["failed over", "Namespace shop", "Installation: ok", "Namespaces: warning"] {
        browser.until_text("#attention", part);
    }
    browser.until_text("[data-pool=ohio-1]", "Degraded");
    assert_eq!(
        browser.evaluate("[window.isSameDocument, document.activeElement.dataset.pool]"),
        json!([true, "ohio-2"])
    );
    visit(
        &browser,
        &demo,
        "3",
        &[
            ("overview", "/", "failed over"),
            ("cluster", "/ui/cluster?name=ohio-1", "Degraded"),
            ("names", "/ui/names", "ohio-1 (failing)"),
            ("what-if", "/ui/what-if?region=us-east-2", "Nowhere to go"),
            ("what-if-empty", "/ui/what-if", "Choose a cluster"),
            ("findings", "/ui/findings", "Nothing is held"),
            ("publishers-empty", "/ui/publishers", "No publishers"),
            ("name", "/ui/name?name=hello.shop.galactic.svc.example.com&client=192.0.2.7", "connection refused"),
        ],
    );
    browser.until_text("#state", "Failed over since");
    assert_eq!(browser.evaluate("/publish/i.test(document.querySelector('#live').innerText)"), false);
    let listed = &demo.api("GET names?q=hello.shop")["items"][0];
    assert_eq!(listed["health"], "reduced", "{listed}");
    assert!(demo.page("/ui/names?q=hello.shop").1.contains("Failed over</span>"));
    browser.until_text(".steps", "Removes ohio-1: the health check fails");
    browser.until_text(".timeline", "fails its health check");
    let shares =
        || browser.evaluate("[...document.querySelectorAll('[data-pool=ohio-1] .meter')].map(one => one.innerText)");
    assert_eq!(shares(), json!(["100%", "0%"]));
    // `cargo xtask screenshot` runs this test by its name, and copies this picture into the manual.
    browser.screenshot_of_top("manual", "document.querySelector('.steps').closest('.card').offsetTop");
    fs::write(marker, "").unwrap();
    until_equal("the traffic returns", &json!(["100%", "100%"]), shares);

    let background = || browser.evaluate("getComputedStyle(document.body).backgroundColor");
    let light = background();
    browser.click("#theme");
    visit(&browser, &demo, "3", &[("overview-dark", "/", "ohio-1")]);
    assert_ne!(background(), light);
}

#[test]
fn an_outage_is_on_the_first_screen_and_stays_in_the_timeline() {
    let scratch = Scratch::new();
    let federation = scratch.copy_of(DEMO);
    let (program, browser) = (Program::run(&federation), Browser::start());
    open(&browser, &program, "/");
    browser.until_text("#history", "this server started");
    set_ohio_ready(&federation, false);
    browser.set_width(PHONE_WIDTH);
    for path in ["/", "/ui/findings", "/ui/cluster?name=ohio-1"] {
        open(&browser, &program, path);
        browser.until_text("#impact", "(2 clusters): 1 workload is down, 2 are served elsewhere");
        assert_eq!(browser.evaluate("document.querySelector('#impact').getBoundingClientRect().bottom < 500"), true);
    }
    browser.until_text(".facts", "Down since");
    browser.until_text(".affected", "checkout.shop.galactic.svc.example.com");
    browser.until_text(".affected .badge", "Reduced");
    browser.click("#impact a[href*='workload=down']");
    browser.until_text("#live h2", "Names of 1 workload");
    browser.click("#live a.name");
    browser.until_text("#state", "Down since");
    open(&browser, &program, "/ui/cluster?name=ohio-1");
    assert_eq!(browser.evaluate("document.querySelector('#actions').getBoundingClientRect().top < 500"), true);

    set_ohio_ready(&federation, true);
    visit(
        &browser,
        &program,
        "outage",
        &[
            ("history", "/ui/history", "2 workloads returned to ohio-1 and ohio-2"),
            ("entry", "/ui/history?name=shop/checkout", "Outage: "),
            ("name", &format!("/ui/name?name={WEB}"), "shop/web failed over from ohio-1 and ohio-2"),
        ],
    );
    let band = "[...document.querySelectorAll('[aria-label=\"Health of ohio-2\"] rect')].map(one => one.classList[0])";
    assert_eq!(browser.evaluate(&format!("{band}.slice(-2)")), json!(["failing", "serving"]));
    open(&browser, &program, "/");
    assert_eq!(browser.evaluate("document.querySelector('#impact').innerText"), "");
    browser.until_text("#charts", "100%\n50%\n0%");
    assert_eq!(browser.evaluate("document.querySelectorAll('#charts .event.bad').length > 0"), true);
}

#[test]
fn a_name_is_found_with_the_keyboard_alone() {
    let (program, browser) = (Program::run(DEMO.as_ref()), Browser::start());
    open(&browser, &program, "/");
    browser.press(&format!("/web{ENTER}"));
    browser.until_text("#live h2", "Names of 1 workload");
    browser.press("/");
    browser.evaluate("document.activeElement.select()");
    browser.press("checkout");
    browser.until_text("#live tbody", "checkout");
    assert_eq!(browser.evaluate("location.search"), "?q=checkout");
    browser.type_into("tbody a", ENTER);
    browser.until_text("h1", "checkout.shop.galactic.svc.example.com");
    browser.until_text("main", "Names there fall back to their region or to the global name");
    open(&browser, &program, "/ui/names?q=wbe.shop.galactic.svc.example.com");
    browser.until_text("#live", "No name matches");
    browser.click("#live a");
    browser.until_text("#live", "NXDOMAIN");
    assert_eq!(browser.complaints(), NONE);
}

#[test]
fn a_cluster_is_drained_and_restored_through_the_previews() {
    let scratch = Scratch::new();
    let federation = scratch.copy_of(DEMO);
    edit(&federation.join("host/shop.yaml"), "recordTTL: 60", "recordTTL: 1");
    let (program, browser) = (Program::run(&federation), Browser::start());
    open(&browser, &program, "/");
    browser.click("[data-pool=ohio-2]");
    browser.click("a[href*='action=drain']");
    let shares = "ohio-1=50%, ohio-2=25%, tokyo-1=25%\tohio-1=67%, tokyo-1=33%";
    browser.until_text("tbody", &format!("{WEB}\t\nMoves\t{shares}"));
    browser.screenshot("3-drain");
    assert_eq!(browser.evaluate("document.querySelector('#blocked')"), Value::Null);
    assert!(
        program
            .page("/ui/what-if?action=drain&cluster=ohio-1")
            .1
            .contains("traffic of ServiceDNSRecord shop/checkout.")
    );
    assert_eq!(program.api("GET drains"), json!([]), "a preview changes nothing");
    browser.type_into("[name=over]", "1s");
    browser.type_into("[name=ttl]", &format!("1{ENTER}"));
    browser.until_text("#affected", "1 s\t2s");
    browser.click(".confirm button");
    browser.until_text("output", "Done: Drain ohio-2 is created");
    program.until_log_has("request=\"POST /api/v1/clusters/ohio-2/drain?over=1s&ttl=1\"");

    open(&browser, &program, "/");
    browser.until_text("[data-pool=ohio-2]", "Drained");
    assert!(!program.data(WEB).contains(&"192.0.2.21".to_owned()));
    browser.click("[data-pool=ohio-2]");
    browser.click("a[href*='action=undrain']");
    browser.until_text("tbody", "Moves\tohio-1=67%, tokyo-1=33%\tohio-1=50%, ohio-2=25%, tokyo-1=25%");
    browser.until_text("#connection", "Live");
    edit(&federation.join("members/tokyo-1/web.yaml"), "ready: true", "ready: false");
    browser.until_text("#outdated", "Answers have changed since this preview");
    browser.click(".confirm button");
    browser.until_text("output", "Done: Drain ohio-2 is removed");
    assert!(program.data(WEB).contains(&"192.0.2.21".to_owned()));
    assert_eq!(browser.complaints(), NONE);
}

#[test]
fn what_if_shows_every_row_and_column_on_a_phone_and_a_desktop() {
    let scratch = Scratch::new();
    let directory = scratch.path("federation");
    let federation =
        Federation::new(Shape { clusters: 4, regions: 4, records: 30, endpoints: 120, ..Shape::LARGE }).unwrap();
    federation.write(&directory).unwrap();
    let program = Program::run(&directory);
    let browser = Browser::start();
    let clusters = program.api("GET clusters");
    let region = clusters[0]["region"].as_str().unwrap();
    open(&browser, &program, &format!("/ui/what-if?region={region}"));
    browser.until_text("#affected", "Moves");
    let is_longer_than_the_screen = "document.querySelector('#affected table').offsetHeight > innerHeight";
    assert_eq!(browser.evaluate(is_longer_than_the_screen), true);

    let hidden_cells = "[...document.querySelectorAll('#affected td')]
        .filter(one => one.textContent && (!one.checkVisibility() || one.getBoundingClientRect().right > innerWidth))
        .map(one => one.outerHTML)";
    for width in [DESKTOP_WIDTH, PHONE_WIDTH] {
        browser.set_width(width);
        assert_eq!(browser.evaluate(CLIPPED), json!([]), "at {width}");
        assert_eq!(browser.evaluate(hidden_cells), json!([]), "at {width}");
    }
    let labels = "[...document.querySelector('#affected tbody tr').cells]
        .slice(2).map(one => getComputedStyle(one, '::before').content.slice(1, -1))";
    assert_eq!(browser.evaluate(labels), json!(["Before", "After", "TTL", "Within"]));
}

#[test]
fn markup_in_objects_stays_text_under_a_strict_policy() {
    let scratch = Scratch::new();
    let federation = scratch.copy_of(DEMO);
    set_ohio_ready(&federation, false);
    edit(&federation.join("host/clusters.yaml"), "reason: ClusterNotReachable", &format!("reason: {}", json!(MARKUP)));
    let (program, browser) = (with_settings(&scratch, &federation, PUBLISH), Browser::start());
    let objects =
        [endpoint("note", "note.example.com", "TXT", MARKUP), endpoint(MARKUP, "other.example.com", "A", MARKUP)];
    replace(&federation.join("host/<b>bold.json"), &list(objects));
    let escaped = serde_urlencoded::to_string([("q", format!("\">{MARKUP}"))]).unwrap();
    for (path, selector, expected) in [
        ("/ui/name?name=note.example.com", "td pre", MARKUP),
        ("/ui/name?name=note.example.com", ".timeline", MARKUP),
        ("/ui/findings", ".findings", MARKUP),
        ("/ui/findings", ".findings", "<b>bold.json"),
        ("/ui/cluster?name=ohio-1", ".facts", MARKUP),
        (&format!("/ui/names?{escaped}"), "#live", "No name matches"),
        (&format!("/ui/what-if?cluster{}", &escaped[1..]), "[role=alert]", MARKUP),
    ] {
        open(&browser, &program, path);
        browser.until_text(selector, expected);
        assert_eq!(
            browser.evaluate("[window.injected, document.querySelectorAll('main img, main script').length]"),
            json!([null, 0])
        );
        assert_eq!(browser.complaints(), NONE, "{path}");
    }
    replace(&federation.join("host/long.json"), &list([endpoint("long", "long.example.com", "A", &"x".repeat(90))]));
    visit(&browser, &program, "3", &[("findings-long", "/ui/findings", "long.json")]);
    let (_, head) = curl(&["--head", &format!("http://{}/", program.admin)]);
    assert!(
        head.contains("content-security-policy: default-src 'none'; script-src 'self';") && !head.contains("unsafe"),
        "{head}"
    );
    browser.evaluate(
        "document.body.append(Object.assign(document.createElement('script'), {text: 'window.injected = 1'}))",
    );
    assert_eq!(browser.evaluate("window.injected"), Value::Null);
    assert!(browser.complaints().concat().contains("Content Security Policy"));
}

#[test]
fn a_held_plan_is_shown_as_a_diff_and_released() {
    let scratch = Scratch::new();
    let federation = scratch.copy_of(DEMO);
    let (program, browser) = (with_settings(&scratch, &federation, PUBLISH), Browser::start());
    open(&browser, &program, &format!("/ui/name?name={WEB}"));
    browser.until_text("main", "In sync");
    replace(&federation.join("host/shop.yaml"), &list([]));
    browser.until_text("main", "Held");
    visit(
        &browser,
        &program,
        "3",
        &[
            ("publishers", "/ui/publishers", "- 60 A 192.0.2.21"),
            ("findings-held", "/ui/findings", "review and release it"),
        ],
    );
    browser.click("a[href^='/ui/hold']");
    browser.until_text(".removed", "192.0.2.21");
    browser.screenshot("3-hold");
    browser.click(".confirm button");
    browser.until_text("output", "changes applied");
    open(&browser, &program, "/ui/publishers");
    browser.until_text("#plan", "Nothing to change");
    assert_eq!(browser.complaints(), NONE);
}

#[test]
fn stale_data_and_a_lost_server_are_announced() {
    let scratch = Scratch::new();
    let (federation, admin) = (scratch.copy_of(DEMO), free_address().to_string());
    let start = || Program::start(&["run", text(&federation), "--listen", "127.0.0.1:0", "--admin", &admin]);
    let (program, browser) = (start(), Browser::start());
    open(&browser, &program, "/");
    browser.until_text("#connection", "Live");
    fs::rename(&federation, scratch.path("away")).unwrap();
    browser.until_text("#banners", "Stale data");
    program.kill();
    browser.until_text("#disconnected", "The server does not answer");
    browser.screenshot("3-disconnected");
    fs::rename(scratch.path("away"), &federation).unwrap();
    let _program = start();
    browser.until_text("#attention", "Nothing needs attention");
    assert_eq!(
        browser
            .evaluate("[document.querySelector('#disconnected').hidden, document.querySelector('#banners').innerText]"),
        json!([true, ""])
    );
}

#[test]
fn a_protected_console_asks_for_a_token_once() {
    let scratch = Scratch::new();
    fs::write(scratch.path("tokens"), "0123456789abcdef operator\n").unwrap();
    let settings =
        format!("admin: {{authenticate: all, trustLoopback: false, tokenFile: {}}}", text(&scratch.path("tokens")));
    let (program, browser) = (with_settings(&scratch, DEMO.as_ref(), &settings), Browser::start());
    open(&browser, &program, "/");
    for (token, expected) in [("wrong", "the token is invalid"), ("0123456789abcdef", "ohio-1")] {
        browser.click("[data-sign-in]");
        browser.type_into("[name=token]", &format!("{token}{ENTER}"));
        browser.until_text("main", expected);
    }
    browser.until_text("#connection", "Live");
    open(&browser, &program, "/ui/what-if?action=cordon&cluster=ohio-2");
    browser.click(".confirm button");
    browser.until_text("output", "Done: ohio-2 is cordoned");
    program.until_log_has("admin action caller=\"operator\"");
}

#[test]
fn every_page_works_with_200_clusters() {
    let scratch = Scratch::new();
    let directory = scratch.path("federation");
    // Enough records to use every cluster and to need three pages. The benchmark covers large zones.
    let federation = Federation::new(Shape { records: 120, endpoints: 480, ..Shape::LARGE }).unwrap();
    federation.write(&directory).unwrap();
    let many = |count| {
        list((0..count).map(|index| endpoint(&format!("n{index}"), &format!("n{index}.example.com"), "A", "192.0.2.1")))
    };
    replace(&directory.join("host/endpoints.json"), &many(300));
    let (program, browser) = (
        with_settings(&scratch, &directory, &PUBLISH.replace("memory", "emptyLevels: omit, memory")),
        Browser::start(),
    );
    replace(&directory.join("host/endpoints.json"), &many(1));
    let clusters = program.api("GET clusters");
    let field = |index: usize, field: &str| clusters[index][field].as_str().unwrap().to_owned();
    program.api(&format!("POST clusters/{}/cordon", field(7, "name")));
    program.api(&format!("POST clusters/{}/drain", field(90, "name")));
    let checksum =
        eventually("a hold", || program.api("GET holds")[0]["checksum"].as_str().map(str::to_owned).ok_or("none"));
    visit(
        &browser,
        &program,
        "200",
        &[
            ("overview", "/", "Draining"),
            ("cluster", &format!("/ui/cluster?name={}", field(90, "name")), "over 10m"),
            ("names", "/ui/names?q=galactic&offset=50", "51–100 of 120"),
            ("name", &format!("/ui/name?name={}", federation.global_name(0)), "196 other clusters"),
            ("what-if", &format!("/ui/what-if?region={}", field(0, "region")), "Moves"),
            ("findings", "/ui/findings", "review and release it"),
            ("hold", &format!("/ui/hold?checksum={checksum}"), "299 objects"),
            ("publishers", "/ui/publishers", "Pending changes"),
            ("plan", "/ui/plan", "Read from the providers"),
        ],
    );
    open(&browser, &program, "/");
    assert_eq!(browser.evaluate("document.querySelectorAll('.tile').length"), 200);
}
