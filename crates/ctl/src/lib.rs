//! Commands that call members.
