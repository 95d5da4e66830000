//! Steps that change authentication.

use std::fmt;

/// A step that changes authentication.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AuthStep {
    /// Create the Secret with the operator's token, or restore its metadata.
    ApplyToken,
    /// Add the user `root`, with the password from the Secret that the specification names.
    AddRoot,
    /// Delete the user `root`, to add it with a password.
    DeleteRoot,
    /// Give the password from the Secret to the user `root`.
    ChangePassword,
    /// Grant the role `root` to the user `root`.
    GrantRoot,
    /// Turn authentication on.
    Enable,
    /// Turn authentication off.
    Disable,
}

impl fmt::Display for AuthStep {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            AuthStep::ApplyToken => "apply the Secret with the operator's token",
            AuthStep::AddRoot => "add user root",
            AuthStep::DeleteRoot => "delete user root, to add it with a password",
            AuthStep::ChangePassword => "change the password of user root",
            AuthStep::GrantRoot => "grant the role root to user root",
            AuthStep::Enable => "enable authentication",
            AuthStep::Disable => "disable authentication",
        })
    }
}
