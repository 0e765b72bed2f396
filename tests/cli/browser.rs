//! Headless Chromium, driven through WebDriver. It can reach only loopback.

#![allow(clippy::unwrap_used, reason = "a test fails by a panic")]

use std::{fs, path::Path, process::Stdio, thread, time::Duration};

use data_encoding::BASE64;
use serde_json::{Value, json};
use support::free_address;

use crate::program::{Process, Scratch, curl, eventually, text, tool, until_equal};

/// The key of an element's ID in WebDriver.
const ELEMENT: &str = "element-6066-11e4-a52e-4f735466cecf";
/// The Enter key in WebDriver.
pub(crate) const ENTER: &str = "\u{e007}";
/// Control and V in WebDriver.
pub(crate) const PASTE: &str = "\u{e009}v";
/// Reading a page starts a process and runs a script; without a pause, that takes a core from the server.
const READ_PAUSE: Duration = Duration::from_millis(100);

pub(crate) struct Browser {
    /// The URL of the WebDriver session.
    url: String,
    _driver: Process,
    _profile: Scratch,
}

impl Browser {
    pub(crate) fn start() -> Self {
        let (address, profile) = (free_address(), Scratch::new());
        let mut driver = tool("chromedriver");
        driver.arg(format!("--port={}", address.port())).env("HOME", profile.path(""));
        let driver = Process::spawn(driver.stdout(Stdio::null()).stderr(Stdio::null()));
        eventually("chromedriver listens", || std::net::TcpStream::connect(address));
        let directory = format!("--user-data-dir={}", text(&profile.path("profile")));
        let mut arguments = vec![
            "--headless",
            "--disable-gpu",
            "--disable-dev-shm-usage",
            "--disable-quic",
            "--no-first-run",
            "--disable-background-networking",
            "--disable-component-update",
            "--disable-sync",
            "--no-proxy-server",
            "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1",
            "--hide-scrollbars",
            "--window-size=1280,900",
            &directory,
        ];
        // Chromium does not start as root otherwise.
        arguments.extend(rustix::process::geteuid().is_root().then_some("--no-sandbox"));
        let options = json!({"binary": tool("chromium").get_program().to_str(), "args": arguments});
        let capabilities = json!({"goog:chromeOptions": options, "goog:loggingPrefs": {"browser": "ALL"}});
        let mut browser = Self { url: format!("http://{address}/session"), _driver: driver, _profile: profile };
        let created = browser.post("", &json!({"capabilities": {"alwaysMatch": capabilities}})).unwrap();
        browser.url = format!("{}/{}", browser.url, created["sessionId"].as_str().unwrap());
        browser
    }

    #[track_caller]
    pub(crate) fn open(&self, url: &str) {
        self.post("/url", &json!({"url": url})).unwrap();
    }

    /// Presses the Back button.
    #[track_caller]
    pub(crate) fn back(&self) {
        self.post("/back", &json!({})).unwrap();
    }

    /// The value of a JavaScript expression.
    #[track_caller]
    pub(crate) fn evaluate(&self, expression: &str) -> Value {
        let script = json!({"script": format!("return {expression}"), "args": []});
        eventually(expression, || self.post("/execute/sync", &script))
    }

    /// Waits until the visible text of the matching elements contains `part`.
    #[track_caller]
    pub(crate) fn until_text(&self, selector: &str, part: &str) {
        let all = format!("[...document.querySelectorAll({})].filter(one => one.checkVisibility())", json!(selector));
        eventually(&format!("{selector} has {part:?}"), || {
            let found = self.evaluate(&format!("{all}.map(one => one.innerText).join('\\n')"));
            if found.as_str().unwrap().contains(part) {
                return Ok(());
            }
            thread::sleep(READ_PAUSE);
            Err(found)
        });
    }

    #[track_caller]
    pub(crate) fn click(&self, selector: &str) {
        self.with_element(selector, "click", &json!({}));
    }

    /// Presses keys wherever the focus is.
    #[track_caller]
    pub(crate) fn press(&self, keys: &str) {
        let strokes = keys.chars().flat_map(|key| ["keyDown", "keyUp"].map(|kind| json!({"type": kind, "value": key})));
        let keyboard = json!({"type": "key", "id": "keyboard", "actions": strokes.collect::<Vec<_>>()});
        self.post("/actions", &json!({"actions": [keyboard]})).unwrap();
    }

    /// Focuses an element, and presses keys.
    #[track_caller]
    pub(crate) fn type_into(&self, selector: &str, keys: &str) {
        self.with_element(selector, "value", &json!({"text": keys}));
    }

    /// Takes the warnings and errors of the browser's console.
    pub(crate) fn complaints(&self) -> Vec<String> {
        let entries = self.post("/se/log", &json!({"type": "browser"})).unwrap();
        let entries = entries
            .as_array()
            .unwrap()
            .iter()
            .filter(|entry| entry["level"] == "SEVERE" || entry["level"] == "WARNING");
        entries.map(|entry| entry["message"].to_string()).collect()
    }

    /// Lays pages out at this width in pixels.
    pub(crate) fn set_width(&self, width: u32) {
        self.set_viewport(width, 0);
    }

    /// Sets the size of the visible part of a page, in pixels. A height of 0 keeps that of the window.
    pub(crate) fn set_viewport(&self, width: u32, height: u32) {
        let metrics = json!({"width": width, "height": height, "deviceScaleFactor": 0, "mobile": false});
        self.post("/goog/cdp/execute", &json!({"cmd": "Emulation.setDeviceMetricsOverride", "params": metrics}))
            .unwrap();
        until_equal("the new width", &json!(width), || self.evaluate("innerWidth"));
        if height > 0 {
            until_equal("the new height", &json!(height), || self.evaluate("innerHeight"));
        }
    }

    /// Saves the whole page as `screenshots/NAME.png` in Cargo's directory for temporary files.
    pub(crate) fn screenshot(&self, name: &str) {
        self.screenshot_of_top(name, "document.body.scrollHeight");
    }

    /// Like [`Self::screenshot`], for the top of the page. `height` is a JavaScript expression, in pixels.
    pub(crate) fn screenshot_of_top(&self, name: &str, height: &str) {
        let size = self.evaluate(&format!("[document.documentElement.clientWidth, {height}]"));
        let clip = json!({"x": 0, "y": 0, "width": size[0], "height": size[1], "scale": 1});
        let command = json!({"cmd": "Page.captureScreenshot", "params": {"captureBeyondViewport": true, "clip": clip}});
        let image = self.post("/goog/cdp/execute", &command).unwrap();
        let directory = Path::new(env!("CARGO_TARGET_TMPDIR")).join("screenshots");
        fs::create_dir_all(&directory).unwrap();
        fs::write(
            directory.join(format!("{name}.png")),
            BASE64.decode(image["data"].as_str().unwrap().as_bytes()).unwrap(),
        )
        .unwrap();
    }

    /// An update may replace the element at any time, so this tries again.
    #[track_caller]
    fn with_element(&self, selector: &str, command: &str, body: &Value) {
        eventually(&format!("{command} {selector}"), || {
            let element = self.post("/element", &json!({"using": "css selector", "value": selector}))?;
            self.post(&format!("/element/{}/{command}", element[ELEMENT].as_str().unwrap()), body)
        });
    }

    fn post(&self, path: &str, body: &Value) -> Result<Value, Value> {
        let url = format!("{}{path}", self.url);
        let (code, reply) =
            curl(&["--header", "Content-Type: application/json", "--data-raw", &body.to_string(), &url]);
        let value = serde_json::from_str::<Value>(&reply).unwrap()["value"].take();
        if code == 200 { Ok(value) } else { Err(value["message"].clone()) }
    }
}

impl Drop for Browser {
    /// Ends Chromium, which would outlive its driver.
    fn drop(&mut self) {
        drop(
            tool("curl")
                .args(["--silent", "--noproxy", "*", "--max-time", "20", "--request", "DELETE", &self.url])
                .output(),
        );
    }
}
