//! A server with a master file that `dnssec-signzone` has signed.

use std::{collections::BTreeSet, fmt::Write as _, fs};

use super::{
    Program,
    dnssec::{OfflineSigner, bind_tool},
    site::{Site, master_file, records_of},
    text,
};

pub(crate) const APEX: &str = "signed.example";
/// The flags of `dnssec-signzone` for each kind of denial.
pub(crate) const NSEC: &[&str] = &[];
pub(crate) const NSEC3: &[&str] = &["-3", "ab12", "-H", "2"];
pub(crate) const OPT_OUT: &[&str] = &["-3", "-", "-H", "0", "-A"];

const RECORDS: &str = r#"
@ 7200 MX 10 Mail
mail 300 A 192.0.2.25
mail 900 AAAA 2001:db8::25
UPPER 86400 TXT "Mixed Case"
UPPER 5 MX 10 MAIL.Signed.EXAMPLE.
Pointer PTR My\032Printer.Signed.EXAMPLE.
_sip._tcp SRV 1 2 5060 Mail
secure HTTPS 1 Mail.Signed.EXAMPLE. alpn=h2
secure NAPTR 10 20 "S" "SIP+D2T" "" _SIP._tcp.Signed.EXAMPLE.
*.wild TXT "wild"
own.wild A 192.0.2.5
*.walias CNAME Mail
*.wlost CNAME missing
; Unbound 1.17 rejects the proof for an empty wildcard if its predecessor is a wildcard too.
wb A 192.0.2.7
leaf.*.went A 192.0.2.6
leaf.empty.ent A 192.0.2.2
old DNAME New
www.new A 192.0.2.3
alias CNAME MAIL
dangling CNAME missing
to-wild CNAME a.wild
to-open CNAME www.open
far NS ns1.far
far DS 4711 13 2 E2D3C916F6DEEAC73294E8268FB5885044A833FC5459588F4A9184CFC41A5766
ns1.far A 127.0.0.1
open NS ns1.open
ns1.open A 127.0.0.1
deep.only.cuts NS ns1
"#;

#[derive(Debug, Clone, Copy)]
pub(crate) enum Source {
    /// An argument of `mcdns serve`.
    Argument,
    /// `serve.zones[].file` of `mcdns run`.
    Setting,
}

pub(crate) struct Fixture {
    pub(crate) program: Program,
    pub(crate) signer: OfflineSigner,
    pub(crate) site: Site,
}

impl Fixture {
    pub(crate) fn start(source: Source, flags: &[&str]) -> Self {
        let signer = OfflineSigner::new(APEX);
        signer.sign(&unsigned(1, ""), flags);
        let transfer = "transfer: {allow: [127.0.0.1/32]}";
        let file = if let Source::Setting = source { format!("file: {}, ", text(&signer.file)) } else { String::new() };
        let site = Site::new(&[&format!("{{apex: {APEX}, {file}{transfer}}}")]);
        let program = match source {
            Source::Setting => site.start(),
            Source::Argument => {
                let settings = site.path("settings.yaml");
                let addresses = ["--listen", "127.0.0.1:0", "--admin", "127.0.0.1:0"];
                Program::start(
                    &[&["serve", text(&signer.file), "--settings", text(&settings)], &addresses[..]].concat(),
                )
            }
        };
        Self { program, signer, site }
    }

    /// The records of the signed file.
    pub(crate) fn file(&self) -> BTreeSet<String> {
        self.normalize(&fs::read_to_string(&self.signer.file).expect("a signed file"))
    }

    /// The records of a master file in one spelling, after `dnssec-verify` has accepted it.
    #[track_caller]
    pub(crate) fn normalize(&self, zone: &str) -> BTreeSet<String> {
        let (directory, file) = (self.site.path(""), self.site.write("copy", &format!("{zone}\n")));
        bind_tool(&directory, "dnssec-verify", &["-q", "-o", APEX, text(&file)]);
        let dump = bind_tool(&directory, "named-checkzone", &["-q", "-i", "none", "-D", "-o", "-", APEX, text(&file)]);
        records_of(&dump.to_lowercase()).into_iter().collect()
    }
}

pub(crate) fn unsigned(serial: u32, more: &str) -> String {
    let mut records = format!("{RECORDS}{more}");
    for number in 0..100 {
        writeln!(records, "big TXT text-number-{number}").expect("a string");
    }
    master_file(APEX, serial, &records)
}

/// Appends the apex to the name of a query.
pub(crate) fn absolute(query: &str) -> String {
    query.replacen(' ', &format!(".{APEX} "), 1).replace("@.", "")
}
