//! The pages that Holdfast shows in a browser: a member's [`live`] page, and the [`timeline`] that
//! it shares with the simulator.
//!
//! The crate holds their files, which are plain HTML, CSS and JavaScript without a build step. The
//! pages load nothing from elsewhere. Scripts never create markup from a text, so keys, values and
//! names cannot become elements.

pub mod live;
pub mod timeline;
