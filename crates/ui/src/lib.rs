//! The live page of a member.
