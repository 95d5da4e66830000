//! Tests of the connection: against the library `h2`, and with floods.

#![cfg(test)]

mod client;
mod floods;
mod mutations;
mod oracle;
