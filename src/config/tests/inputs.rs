//! Settings as people write and save them: lists, zone names, secrets, encodings and oversized files.

use rstest::rstest;

use super::*;

fn resolve(text: &str, environment: &[(&str, &str)], flags: &Flags) -> Result<Settings, String> {
    resolve_with_files(&[], &format!("version: 1\n{text}\n"), environment, flags)
}

fn names<'a>(names: impl IntoIterator<Item = &'a OwnerName>) -> Vec<String> {
    names.into_iter().map(ToString::to_string).collect()
}

#[test]
fn commas_separate_items_in_the_file_in_flags_and_in_variables() {
    let both = ["a.example", "b.example"];
    let text = "webhook: {zones: ['a.example,b.example']}\nserve: {advertise: '192.0.2.1, 192.0.2.2,'}\n\
                publish: {manager: m, to: [{name: a, zones: 'a.example, b.example', memory: {}}]}";
    let flags = Flags {
        skydns: vec!["http://one:2379,http://two:2379/".to_owned()],
        skydns_zones: vec![skydns_zones_of("a.example, b.example").expect("zones")],
        ..Flags::default()
    };
    let settings = resolve(text, &[], &flags).expect("settings");
    assert_eq!(names(&settings.webhook.zones.value), both);
    assert_eq!(names(&settings.publish.value.to[0].zones), both);
    assert_eq!(settings.advertise.value.len(), 2);
    assert_eq!(names(settings.skydns.apexes()), both);
    assert_eq!(settings.skydns.endpoints.value, ["http://one:2379", "http://two:2379"]);
    let settings = resolve("", &[("MCDNS_WEBHOOK_ZONES", "a.example,b.example")], &Flags::default());
    assert_eq!(names(&settings.expect("settings").webhook.zones.value), both);
    assert!(refused("version: 1\nwebhook: {zones: [',']}").contains("webhook.zones[0]"));
}

#[rstest]
#[case("a.example,b.example", "list each zone separately")]
#[case("a.example b.example", "list each zone separately")]
#[case("a.example;b.example", "list each zone separately")]
#[case("https://example.com/", "did you mean `example.com`?")]
#[case("example.com:53", "did you mean `example.com`?")]
#[case("\"example.com\"", "did you mean `example.com`?")]
#[case("“example.com”", "did you mean `example.com`?")]
#[case("[example.com]", "did you mean `example.com`?")]
#[case("example.com/", "did you mean `example.com`?")]
#[case(".example.com", "did you mean `example.com`?")]
#[case("${ZONE}", "write a name such as")]
#[case("admin@example.com", "write a name such as")]
#[case("192.0.2.1", "in-addr.arpa")]
#[case("192.0.2.0/24", "in-addr.arpa")]
fn a_zone_name_that_is_almost_certainly_a_mistake_is_refused(#[case] text: &str, #[case] help: &str) {
    let error = parse::apex(text).expect_err("refused");
    assert!(error.help.contains(help), "{error:?}");
}

#[rstest]
#[case("Bücher.example.", "xn--bcher-kva.example")]
#[case(" example.com\r", "example.com")]
#[case("_msdcs.example.com", "_msdcs.example.com")]
#[case("0/25.2.0.192.in-addr.arpa", "0/25.2.0.192.in-addr.arpa")]
#[case(r"a\044b.example", "a,b.example")]
#[case(".", ".")]
fn unusual_zone_names_are_accepted(#[case] text: &str, #[case] name: &str) {
    assert_eq!(parse::apex(text), Ok(OwnerName::parse(name).expect("a name")));
}

#[rstest]
#[case("8Mi", 8 << 20)]
#[case("1.5Gi", 3 << 29)]
#[case("512Ki", 512 << 10)]
#[case("1Ti", 1 << 40)]
#[case("500k", 500_000)]
#[case("129M", 129_000_000)]
#[case("0.5G", 500_000_000)]
fn sizes_may_be_kubernetes_quantities(#[case] text: &str, #[case] bytes: u64) {
    let settings = resolve(&format!("history: {{disk: {text}}}"), &[], &Flags::default()).expect("settings");
    assert_eq!(settings.history.value.disk, bytes);
}

#[rstest]
fn passwords_in_urls_are_never_shown(
    #[values(
        "http://me:hush@etcd:2379",
        "http://me:hush,hush@etcd",
        "ftp://me:hush/hush@etcd",
        "me:hush@etcd",
        "http://etcd/?k=hush"
    )]
    url: &str,
) {
    let zones = "zones: a.example";
    let flags = Flags { skydns: vec![url.to_owned()], ..Flags::default() };
    let none = Flags::default();
    let skydns = format!("sources: {{skydns: {{{zones}}}}}");
    let variable = resolve(&skydns, &[("MCDNS_SOURCES_SKYDNS_ENDPOINTS", url)], &none);
    let files = [
        format!("sources: {{skydns: {{{zones}, endpoints: ['{url}']}}}}"),
        format!("tracing: {{endpoint: '{url}'}}"),
        format!("admin: {{listen: '{url}'}}"),
        format!("webhook: {{zones: '{url}'}}"),
        format!("log: {{'{url}': x}}"),
        format!("publish: {{manager: m, to: [{{name: a, {zones}, webhook: {{url: '{url}'}}}}]}}"),
    ];
    let files = files.iter().map(|text| resolve(text, &[], &none));
    for result in files.chain([variable, resolve(&skydns, &[], &flags)]) {
        let shown =
            result.map_or_else(|error| error, |settings| format!("{}{:?}", settings.describe(), settings.warnings));
        assert!(shown.contains("hidden") || shown.contains("credentials"), "{shown}");
        assert!(!shown.contains("hush"), "{shown}");
    }
}

#[test]
fn credentials_in_an_etcd_url_are_reported_as_unused() {
    let text = "sources: {skydns: {zones: a.example, endpoints: 'http://me:hush@etcd:2379'}}";
    let settings = resolve(text, &[], &Flags::default()).expect("settings");
    assert!(settings.warnings[0].to_string().contains("passwordFile"), "{:?}", settings.warnings);
}

#[rstest]
#[case::utf8_with_mark(|text: &str| format!("\u{feff}{text}").into_bytes())]
#[case::utf16_le(|text: &str| format!("\u{feff}{text}").encode_utf16().flat_map(u16::to_le_bytes).collect())]
#[case::utf16_be(|text: &str| format!("\u{feff}{text}").encode_utf16().flat_map(u16::to_be_bytes).collect())]
fn files_are_read_as_windows_saves_them(#[case] encode: fn(&str) -> Vec<u8>) {
    let directory = tempfile::tempdir().expect("a directory");
    let write = |name: &str, text: &str| {
        let path = directory.path().join(name);
        fs::write(&path, encode(&text.replace('\n', "\r\n"))).expect("written");
        path
    };
    let key = write("key", "key \"k\" {\n algorithm hmac-sha256;\n secret \"c2VjcmV0\";\n};\n");
    let cookie = write("cookie", "e5e973e5a6b2a43f48e7dc849e37bfcf\n");
    let text = format!(
        "version: 1\nserve:\n  version: 1.10\n  keys: [{{secretFile: {}}}]\n  cookies: {{secretFile: {}}}\n",
        key.display(),
        cookie.display()
    );
    let settings = Settings::resolve(Some(&write("settings.yaml", &text)), [], &Flags::default()).expect("settings");
    assert_eq!(names(settings.keys.iter().map(Key::name)), ["k"]);
    assert_eq!(settings.server.version.value.as_deref(), Some("1.10"));
    assert_eq!(settings.policy().cookies.map(|cookies| cookies.current[0]), Some(0xe5));
}

#[rstest]
#[case("```yaml\nversion: 1\n```\n", "Markdown fence in line 1")]
#[case("version:\u{a0}1\nlog:\n  level: info\n", "no-break space (U+00A0) in line 1")]
fn syntax_errors_from_pasting_are_explained(#[case] text: &str, #[case] help: &str) {
    let error = refused(text);
    assert!(error.contains(help), "{error}");
}

#[test]
fn endless_files_are_refused() {
    let error = Settings::resolve(Some(Path::new("/dev/zero")), [], &Flags::default()).expect_err("refused");
    assert!(error.to_string().contains("larger than 4MiB"), "{error}");
    let error = refused(
        "version: 1\nserve:\n  keys: [{name: k, secretFile: /dev/zero}]\n  \
         listen: [{address: '127.0.0.1:853', transports: dot, certificate: /dev/zero, key: /dev/zero}]",
    );
    assert!(error.contains("larger than 64KiB") && error.contains("larger than 4MiB"), "{error}");
}

#[test]
fn aliases_cannot_expand_without_limit() {
    let long = format!("version: 1\na: &a {}\nb: [{}]\n", "x".repeat(100_000), "*a,".repeat(90));
    let mut nested = "version: 1\na0: &a0 []\n".to_owned();
    for level in 1..10 {
        let _ = writeln!(nested, "a{level}: &a{level} [{}]", format!("*a{},", level - 1).repeat(9));
    }
    for text in [long, nested] {
        let error = refused(&text);
        assert!(error.contains("too large") && error.contains("aliases"), "{error:.300}");
    }
}

#[test]
fn many_zones_can_share_one_anchor() {
    let mut text = "serve:\n  zones:\n  - {apex: example, soa: &soa {retry: 7}}\n".to_owned();
    for index in 0..200 {
        let _ = writeln!(text, "  - {{apex: z{index}.example, soa: *soa}}");
    }
    let settings = resolve(&text, &[], &Flags::default()).expect("settings");
    assert_eq!(settings.zones.iter().filter(|zone| zone.soa.retry == Some(7)).count(), 201);
}
