//! Compares two versions of small modules, as the real rustdoc describes them.

use std::io::Write as _;
use std::process::Stdio;

use std::process::Command;

use super::*;

/// Returns the JSON of a crate `x` that has a module `mN` for each text.
fn document_modules<'a>(modules: impl Iterator<Item = &'a str>) -> Value {
    let mut rustdoc = Command::new("rustdoc");
    rustdoc.env("RUSTC_BOOTSTRAP", "1").args(JSON);
    rustdoc.args(["-", "--crate-name=x", "--edition=2024", "--out-dir=-"]);
    let mut child = rustdoc.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
    let mut source = child.stdin.take().unwrap();
    for (number, text) in modules.enumerate() {
        writeln!(source, "pub mod m{number} {{ {text} }}").unwrap();
    }
    drop(source);
    serde_json::from_slice(&child.wait_with_output().unwrap().stdout).unwrap()
}

/// Returns the changes, each a module before and after, whose verdict is not the expected one.
fn misjudged<'a>(changes: &[(&'a str, &'a str)], is_compatible: bool) -> Vec<(&'a str, &'a str)> {
    let before = document_modules(changes.iter().map(|(before, _)| *before));
    let after = document_modules(changes.iter().map(|(_, after)| *after));
    let missing = missing(&listing::of(&before, &Listing::new()).unwrap(), &after).unwrap();
    let is_refused = |number| missing.iter().any(|line| line.contains(&format!("x::m{number}::")));
    (0..changes.len()).filter(|n| is_refused(*n) == is_compatible).map(|n| changes[n]).collect()
}

#[test]
fn incompatible_changes_are_refused() {
    let changes = [
        ("pub fn f() {}", "fn f() {}"),
        ("pub fn f(_: u32) {}", "pub fn f(_: u64) {}"),
        ("pub fn f(_: &[u8]) {}", "pub fn f(_: &mut [u8]) {}"),
        ("pub fn f() -> Vec<u8> { vec![] }", "pub fn f() -> Vec<i8> { vec![] }"),
        ("pub fn f<T>(_: T) {}", "pub fn f<T>(_: T) where T: Send {}"),
        ("pub fn f(_: impl Fn(u8)) {}", "pub fn f(_: impl Fn(u8) -> u8) {}"),
        ("pub const fn f() {}", "pub fn f() {}"),
        ("pub const C: u8 = 0;", "pub const C: i8 = 0;"),
        ("pub enum E { A }", "pub enum E { A, B }"),
        ("pub enum E { A, B }", "pub enum E { B, A }"),
        ("pub enum E { A }", "#[non_exhaustive] pub enum E { A }"),
        ("pub enum E { A }", "pub enum E { A(u8) }"),
        ("pub enum E { A { a: u8 } }", "pub enum E { A { a: u8, b: u8 } }"),
        ("#[non_exhaustive] pub enum E { A, B }", "#[non_exhaustive] pub enum E { A }"),
        ("pub struct S { pub a: u8 }", "pub struct S { pub a: u8, pub b: u8 }"),
        ("pub struct S { pub a: u8 }", "pub struct S { pub a: u8, b: u8 }"),
        ("pub struct S(pub u8);", "pub struct S(pub u8, u8);"),
        ("pub struct S { pub a: u8, b: u8 }", "pub struct S { pub a: i8, b: u8 }"),
        ("#[derive(Clone)] pub struct S;", "pub struct S;"),
        ("pub struct S(u8);", "pub struct S(std::cell::Cell<u8>);"),
        (
            "pub struct S; impl S { pub fn f(&self) {} }",
            "pub struct S; impl S { pub fn f(&mut self) {} }",
        ),
        ("pub mod a { pub struct S; } pub use a::S;", "mod a { pub struct S; } pub use a::S;"),
    ];
    assert_eq!(misjudged(&changes, false), []);
}

#[test]
fn compatible_changes_pass() {
    let changes = [
        ("pub fn f(a: u8) {}", "pub const fn f(b: u8) {} pub fn g() {}"),
        ("#[non_exhaustive] pub enum E { A }", "#[non_exhaustive] pub enum E { A, B }"),
        ("pub struct S { pub a: u8, b: u8 }", "pub struct S { pub a: u8, pub c: u8 }"),
        ("pub struct S { pub a: u8, pub b: u8 }", "pub struct S { pub b: u8, pub a: u8 }"),
        ("pub struct S(*const u8);", "#[derive(Clone)] pub struct S(u8);"),
        (
            "pub struct S; impl S { pub fn new() -> S { S } }",
            "pub struct S; impl S { pub fn new() -> Self { S } }",
        ),
        (
            "mod a { pub struct S; } pub use a::S; pub fn f(_: S) {}",
            "mod b { pub struct S; } pub use b::*; pub fn f(_: S) {}",
        ),
        (
            "pub struct Old; pub fn f(_: Old) {}",
            "pub struct N; pub use N as Old; pub fn f(_: N) {}",
        ),
    ];
    assert_eq!(misjudged(&changes, true), []);
}
