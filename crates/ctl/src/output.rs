//! Prints answers in the chosen format.

pub(crate) mod fields;
pub(crate) mod json;

use std::fmt::Display;
use std::io::{self, ErrorKind, IsTerminal, Stdout, Write};

use clap::{Arg, ArgMatches, ValueEnum};
use etcd_api::etcdserverpb::ResponseHeader;
use etcd_api::mvccpb::KeyValue;
use settings::escaped;

use crate::arguments::OUTPUT;
use crate::quoting::hex;
use crate::table;
use fields::Fields;
use json::Object;

/// Width of the narrowest usual terminal.
pub(crate) const COLUMNS: usize = 80;

/// Format of the output.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
#[expect(missing_docs, reason = "clap would list the comments in each help")]
pub enum Format {
    Simple,
    Json,
    Table,
    Fields,
}

impl Format {
    /// Returns the flag that chooses it.
    #[must_use]
    pub fn flag() -> Arg {
        Arg::new("write-out")
            .long("write-out")
            .short('w')
            .visible_short_alias('o')
            .value_name("FORMAT")
            .value_parser(clap::value_parser!(Format))
            .ignore_case(true)
            .help("Format of the output")
            .help_heading(OUTPUT)
    }

    /// Returns the format that a command line chooses.
    #[must_use]
    pub fn chosen(matches: &ArgMatches) -> Option<Format> {
        matches.try_get_one("write-out").ok().flatten().copied()
    }
}

/// The standard output. Once its reader is gone, it discards what is written, so that a command
/// ends as it would have.
pub struct Printer<'o> {
    out: &'o mut dyn Write,
    is_terminal: bool,
    is_closed: bool,
    /// The format, if the user has chosen one.
    pub chosen: Option<Format>,
    /// Whether keys, values and IDs are printed as hexadecimal numbers.
    pub(crate) is_hex: bool,
}

impl<'o> Printer<'o> {
    /// Prints to something that is no terminal.
    pub fn new(out: &'o mut dyn Write) -> Printer<'o> {
        Printer { out, is_terminal: false, is_closed: false, chosen: None, is_hex: false }
    }

    /// Prints to the standard output.
    pub fn of_stdout(out: &'o mut Stdout) -> Printer<'o> {
        Printer { is_terminal: out.is_terminal(), ..Printer::new(out) }
    }

    /// Returns whether a person reads the output.
    #[must_use]
    pub fn is_terminal(&self) -> bool {
        self.is_terminal
    }

    /// Returns whether the reader is gone. Commands that never end by themselves then stop.
    #[must_use]
    pub fn is_closed(&self) -> bool {
        self.is_closed
    }

    /// Returns the format of a command whose default is `simple`.
    #[must_use]
    pub fn format(&self) -> Format {
        self.chosen.unwrap_or(Format::Simple)
    }

    /// Prints a result that has two forms: lines of text, and JSON.
    ///
    /// # Errors
    ///
    /// If writing fails.
    pub fn either(&mut self, text: impl Display, json: impl Display) -> io::Result<()> {
        match self.format() {
            Format::Json => writeln!(self, "{json}"),
            Format::Simple | Format::Table | Format::Fields => self.line(text.to_string()),
        }
    }

    /// Prints a line that contains what users wrote. A terminal gets escapes for control characters
    /// other than line ends and tabs.
    pub(crate) fn line(&mut self, bytes: impl AsRef<[u8]>) -> io::Result<()> {
        if !self.is_terminal {
            return self.write_all(&[bytes.as_ref(), b"\n"].concat());
        }
        let mut text = String::new();
        for chunk in bytes.as_ref().utf8_chunks() {
            for piece in chunk.valid().split_inclusive(['\n', '\t']) {
                let body = piece.trim_end_matches(['\n', '\t']);
                text.extend([&escaped(body), &piece[body.len()..]]);
            }
            text += &hex(chunk.invalid());
        }
        writeln!(self, "{text}")
    }

    /// Prints a table in a style. A terminal that is too narrow for that gets another layout.
    ///
    /// # Errors
    ///
    /// If writing fails.
    pub fn table(
        &mut self,
        style: table::Style,
        headings: &[&str],
        rows: &[Vec<String>],
    ) -> io::Result<()> {
        if !self.is_terminal {
            return style(self, headings, rows);
        }
        let size = console::Term::stdout().size_checked();
        let columns = size.map_or(COLUMNS, |(_, columns)| COLUMNS.max(columns.into()));
        let mut text = Vec::new();
        style(&mut text, headings, rows)?;
        if String::from_utf8_lossy(&text).lines().all(|line| line.chars().count() <= columns) {
            return self.write_all(&text);
        }
        table::print_within(self, columns, headings, rows)
    }

    /// Prints a key or a value as a line.
    pub(crate) fn data(&mut self, bytes: &[u8]) -> io::Result<()> {
        match self.is_hex {
            true => self.line(hex(bytes)),
            false => self.line(bytes),
        }
    }

    /// Prints keys, each followed by its value.
    pub(crate) fn pairs<'k>(
        &mut self,
        pairs: impl IntoIterator<Item = &'k KeyValue>,
    ) -> io::Result<()> {
        pairs.into_iter().flat_map(|pair| [&pair.key, &pair.value]).try_for_each(|b| self.data(b))
    }

    /// Prints an answer in the chosen format.
    pub(crate) fn answer(
        &mut self,
        simple: impl FnOnce(&mut Self) -> io::Result<()>,
        json: impl FnOnce() -> Object,
        fields: impl FnOnce(Fields) -> Fields,
    ) -> io::Result<()> {
        match self.format() {
            Format::Simple | Format::Table => simple(self),
            Format::Json => writeln!(self, "{}", json()),
            Format::Fields => self.fields(fields),
        }
    }

    /// Prints an answer that has nothing but a header. `text` is its simple form.
    pub(crate) fn done(
        &mut self,
        header: Option<ResponseHeader>,
        text: impl AsRef<[u8]>,
    ) -> io::Result<()> {
        self.answer(|out| out.line(text), || Object::after(header), |fields| fields.header(header))
    }

    /// Prints an answer that has rows, as etcdctl does.
    pub(crate) fn rows(
        &mut self,
        (headings, rows): (&[&str], &[Vec<String>]),
        json: impl Display,
        fields: impl FnOnce(Fields) -> Fields,
    ) -> io::Result<()> {
        match self.format() {
            Format::Simple => table::print_lines(self, rows),
            Format::Table => self.table(table::print_boxed, headings, rows),
            Format::Json => writeln!(self, "{json}"),
            Format::Fields => self.fields(fields),
        }
    }

    pub(crate) fn fields(&mut self, fields: impl FnOnce(Fields) -> Fields) -> io::Result<()> {
        let fields = fields(Fields::new(self.is_hex));
        self.write_all(fields.text.as_bytes())
    }

    fn unless_closed<T>(&mut self, result: io::Result<T>, otherwise: T) -> io::Result<T> {
        match result {
            Err(error) if error.kind() == ErrorKind::BrokenPipe => {
                self.is_closed = true;
                Ok(otherwise)
            }
            result => result,
        }
    }
}

impl Write for Printer<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let result = if self.is_closed { Ok(bytes.len()) } else { self.out.write(bytes) };
        self.unless_closed(result, bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        let result = self.out.flush();
        self.unless_closed(result, ())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_terminal_gets_escapes() {
        let value = b"a\x1b[2J\r\n\tb\xff";
        for (is_terminal, expected) in
            [(true, &b"a\\u{1b}[2J\\r\n\tb\\xff\n"[..]), (false, b"a\x1b[2J\r\n\tb\xff\n")]
        {
            let mut out = Vec::new();
            Printer { is_terminal, ..Printer::new(&mut out) }.data(value).unwrap();
            assert_eq!(out, expected);
        }
    }
}
