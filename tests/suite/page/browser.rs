//! Drives Chromium through the DevTools protocol, on pipes. A zero byte ends each message.

use std::io::{BufRead, BufReader, Write};
use std::path::PathBuf;
use std::process::{Child, ChildStdin, Command, Stdio};
use std::sync::mpsc::{Receiver, channel};
use std::time::Duration;

use anyhow::{Context, Result, bail, ensure};
use serde_json::{Value, json};
use tempfile::TempDir;
use tests::programs::on_path;
use tests::wait;

/// Time limit for anything that the browser or the page is to do.
const PATIENCE: Duration = Duration::from_secs(60);

/// Chromium reads commands from descriptor 3 and answers on 4.
const START: &str = r#"exec "$0" "$@" 3<&0 4>&1 </dev/null >/dev/null 2>&1"#;

const FLAGS: [&str; 9] = [
    "--headless",
    "--no-sandbox",
    "--disable-gpu",
    "--no-first-run",
    "--no-proxy-server",
    "--disable-background-networking",
    "--disable-component-update",
    "--window-size=1300,900",
    "--remote-debugging-pipe",
];

/// A browser with one tab.
pub(super) struct Browser {
    process: Child,
    commands: ChildStdin,
    messages: Receiver<Value>,
    sent: u64,
    session: Option<Value>,
    /// Exceptions, dialogs and violations of the page's policy so far.
    problems: Vec<String>,
    _profile: TempDir,
}

impl Browser {
    /// Finds Chromium in `HOLDFAST_CHROMIUM` or on the search path.
    pub(super) fn find() -> Result<PathBuf> {
        match std::env::var_os("HOLDFAST_CHROMIUM") {
            Some(program) => Ok(program.into()),
            None => on_path("google-chrome").or_else(|_| on_path("chromium")),
        }
    }

    pub(super) fn start() -> Result<Browser> {
        let profile = tempfile::tempdir()?;
        let mut command = Command::new("sh");
        command.args(["-c", START]).arg(Browser::find()?).args(FLAGS);
        command.arg(format!("--user-data-dir={}", profile.path().display()));
        let mut process = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn()?;
        let commands = process.stdin.take().context("no pipe to the browser")?;
        let output = BufReader::new(process.stdout.take().context("no pipe from the browser")?);
        let (sender, messages) = channel();
        std::thread::spawn(move || {
            let read = output.split(0).map_while(|text| serde_json::from_slice(&text.ok()?).ok());
            read.map_while(|message| sender.send(message).ok()).count()
        });
        let (sent, session, problems) = (0, None, Vec::new());
        let mut browser =
            Browser { process, commands, messages, sent, session, problems, _profile: profile };
        let tab = browser.call("Target.createTarget", json!({ "url": "about:blank" }))?;
        let attach = json!({ "targetId": tab["targetId"], "flatten": true });
        browser.session = Some(browser.call("Target.attachToTarget", attach)?["sessionId"].take());
        for domain in ["Runtime", "Log", "Page"] {
            browser.call(&format!("{domain}.enable"), json!({}))?;
        }
        Ok(browser)
    }

    pub(super) fn call(&mut self, method: &str, params: Value) -> Result<Value> {
        self.sent += 1;
        let mut command = json!({ "id": self.sent, "method": method });
        command["params"] = params;
        if let Some(session) = &self.session {
            command["sessionId"] = session.clone();
        }
        self.commands.write_all(format!("{command}\0").as_bytes())?;
        loop {
            let mut message =
                self.messages.recv_timeout(PATIENCE).context("the browser does not answer")?;
            if message["id"] == self.sent {
                ensure!(message["error"].is_null(), "{method} failed: {}", message["error"]);
                return Ok(message["result"].take());
            }
            let is_problem = match message["method"].as_str() {
                Some("Runtime.exceptionThrown" | "Page.javascriptDialogOpening") => true,
                Some("Log.entryAdded") => message["params"]["entry"]["source"] == "security",
                Some(_) | None => false,
            };
            if is_problem {
                self.problems.push(message.to_string());
            }
        }
    }

    pub(super) fn open(&mut self, url: &str) -> Result<()> {
        self.call("Page.navigate", json!({ "url": url })).map(drop)
    }

    /// Returns the value of a JavaScript expression. Fails if the page has had any problem.
    pub(super) fn value(&mut self, expression: &str) -> Result<Value> {
        let params =
            json!({ "expression": expression, "returnByValue": true, "awaitPromise": true });
        let mut result = self.call("Runtime.evaluate", params)?;
        ensure!(result["exceptionDetails"].is_null(), "{expression} failed: {result}");
        ensure!(self.problems.is_empty(), "the page has problems: {:#?}", self.problems);
        Ok(result["result"]["value"].take())
    }

    /// Waits until a JavaScript expression is true.
    pub(super) fn until(&mut self, condition: &str) -> Result<()> {
        // It cannot be evaluated while the browser changes to another page.
        let ended = wait::until(condition, PATIENCE, || match self.value(condition) {
            Err(error) if !self.problems.is_empty() => Some(Err(error)),
            found => found.is_ok_and(|value| value == true).then_some(Ok(())),
        });
        match ended {
            Ok(result) => result,
            Err(error) => {
                bail!("{error}; the page says {}", self.value("document.body.innerText")?)
            }
        }
    }

    /// Waits until an element that is shown contains a text.
    pub(super) fn until_text(&mut self, selector: &str, text: &str) -> Result<()> {
        self.until(&format!("{} !== undefined", find(selector, text)))
    }

    /// Waits for an element with a text, moves the focus to it, and presses Enter.
    pub(super) fn enter(&mut self, selector: &str, text: &str) -> Result<()> {
        self.until_text(selector, text)?;
        self.value(&format!("{}.focus()", find(selector, text)))?;
        for kind in ["keyDown", "keyUp"] {
            let key =
                json!({ "type": kind, "key": "Enter", "windowsVirtualKeyCode": 13, "text": "\r" });
            self.call("Input.dispatchKeyEvent", key)?;
        }
        Ok(())
    }

    /// Replaces the text of an input.
    pub(super) fn fill(&mut self, selector: &str, text: &str) -> Result<()> {
        self.until_text(selector, "")?;
        self.value(&format!("{0}.focus(), {0}.select()", find(selector, "")))?;
        self.call("Input.insertText", json!({ "text": text })).map(drop)
    }
}

/// Returns an expression for the first element that is shown and contains a text.
fn find(selector: &str, text: &str) -> String {
    let (selector, text) = (json!(selector), json!(text));
    format!(
        "[...document.querySelectorAll({selector})]\
         .find((found) => found.checkVisibility() && found.textContent.includes({text}))"
    )
}

impl Drop for Browser {
    fn drop(&mut self) {
        // A browser that closes by itself ends its other processes, and leaves its profile alone.
        self.session = None;
        if self.call("Browser.close", json!({})).is_err() {
            let _ = self.process.kill();
        }
        let _ = self.process.wait();
    }
}
