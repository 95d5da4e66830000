//! `user`: manages users.

use anyhow::Result;
use clap::{Args, Subcommand};
use etcd_api::authpb::UserAddOptions;
use etcd_api::etcdserverpb::auth_client::AuthClient;
use etcd_api::etcdserverpb::{
    AuthUserAddRequest, AuthUserChangePasswordRequest, AuthUserDeleteRequest, AuthUserGetRequest,
    AuthUserGrantRoleRequest, AuthUserListRequest, AuthUserRevokeRoleRequest,
};

use super::role;
use crate::arguments::switch;
use crate::client::{Client, rpc};
use crate::failure::{BAD_ARGUMENTS, exit};
use crate::output::json::{self, Object};
use crate::output::{Format, Printer};
use crate::password;

#[derive(Subcommand)]
pub(super) enum User {
    /// Add a user.
    Add(Add),
    /// Delete a user.
    Delete {
        /// Name of the user.
        name: String,
    },
    /// Show the roles of a user.
    Get {
        /// Name of the user.
        name: String,
        /// Also show the permissions of these roles.
        #[arg(long)]
        detail: bool,
    },
    /// List all users.
    List,
    /// Change the password of a user.
    Passwd {
        /// Name of the user.
        name: String,
        #[command(flatten)]
        input: Input,
    },
    /// Grant a role to a user.
    GrantRole {
        /// Name of the user.
        name: String,
        /// Name of the role.
        role: String,
    },
    /// Revoke a role from a user.
    RevokeRole {
        /// Name of the user.
        name: String,
        /// Name of the role.
        role: String,
    },
}

#[derive(Args)]
pub(super) struct Add {
    /// Name of the user, or NAME:PASSWORD. Without a password, the command asks for it.
    name: String,
    /// Password of the new user.
    #[arg(long, value_name = "PASSWORD", conflicts_with = "no_password")]
    new_user_password: Option<String>,
    /// Add the user without a password. It can authenticate only with a client certificate.
    #[arg(long)]
    no_password: bool,
    #[command(flatten)]
    input: Input,
}

#[derive(Args)]
pub(super) struct Input {
    /// With `false`, read the password as one line of the standard input.
    #[arg(long, value_name = "BOOL", value_parser = switch)]
    #[arg(num_args = 0..=1, require_equals = true, default_missing_value = "true")]
    interactive: Option<bool>,
}

impl Input {
    /// Reads a new password.
    fn password(&self, name: &str) -> Result<String> {
        let is_asked = self.interactive != Some(false);
        let first = match is_asked {
            true => password::ask(&format!("Password of {name}: "))?,
            false => password::read_line()?,
        };
        let Some(first) = first.filter(|password| !password.is_empty()) else {
            return Err(exit(BAD_ARGUMENTS, "the password is empty: give one"));
        };
        if is_asked && password::ask("The same again: ")?.as_ref() != Some(&first) {
            let text = "the two passwords differ: try again, or give one with --interactive=false";
            return Err(exit(BAD_ARGUMENTS, text));
        }
        Ok(first)
    }
}

impl User {
    pub(super) async fn run(self, client: &mut Client, out: &mut Printer<'_>) -> Result<()> {
        let (text, header) = match self {
            User::Add(add) => {
                let request = add.request()?;
                let text = format!("User {} created", request.name);
                (text, rpc!(client, Write, AuthClient.user_add(request))?.header)
            }
            User::Delete { name } => {
                let (text, request) =
                    (format!("User {name} deleted"), AuthUserDeleteRequest { name });
                (text, rpc!(client, Write, AuthClient.user_delete(request))?.header)
            }
            User::Get { name, detail: false } => return show(name, client, out).await,
            User::Get { name, detail: true } => return show_roles(name, client, out).await,
            User::List => {
                let all = rpc!(client, Read, AuthClient.user_list(AuthUserListRequest {}))?;
                return Ok(out.answer(
                    |out| all.users.iter().try_for_each(|name| out.line(name)),
                    || Object::after(all.header).value("users", &*all.users),
                    |fields| fields.header(all.header).names("Users", &all.users),
                )?);
            }
            User::Passwd { name, input } => {
                let (password, hashed_password) = (input.password(&name)?, String::new());
                let request = AuthUserChangePasswordRequest { name, password, hashed_password };
                let done = rpc!(client, Write, AuthClient.user_change_password(request))?;
                ("Password updated".to_owned(), done.header)
            }
            User::GrantRole { name, role } => {
                let text = format!("Role {role} is granted to user {name}");
                let request = AuthUserGrantRoleRequest { user: name, role };
                (text, rpc!(client, Write, AuthClient.user_grant_role(request))?.header)
            }
            User::RevokeRole { name, role } => {
                let text = format!("Role {role} is revoked from user {name}");
                let request = AuthUserRevokeRoleRequest { name, role };
                (text, rpc!(client, Write, AuthClient.user_revoke_role(request))?.header)
            }
        };
        Ok(out.done(header, text)?)
    }
}

impl Add {
    fn request(self) -> Result<AuthUserAddRequest> {
        let given = self.new_user_password.filter(|password| !password.is_empty());
        let (name, password) = match (given, self.name.split_once(':')) {
            _ if self.no_password => (&*self.name, String::new()),
            (Some(password), _) => (&*self.name, password),
            (None, Some(("", _))) => {
                return Err(exit(BAD_ARGUMENTS, "the name is empty: give one"));
            }
            (None, Some((name, password))) => (name, password.to_owned()),
            (None, None) => (&*self.name, self.input.password(&self.name)?),
        };
        let options = Some(UserAddOptions { no_password: self.no_password });
        Ok(AuthUserAddRequest { name: name.to_owned(), password, options, ..Default::default() })
    }
}

async fn show(name: String, client: &mut Client, out: &mut Printer<'_>) -> Result<()> {
    let user = rpc!(client, Read, AuthClient.user_get(AuthUserGetRequest { name: name.clone() }))?;
    let roles = String::from_iter(user.roles.iter().map(|role| format!(" {role}")));
    Ok(out.answer(
        |out| out.line(format!("User: {name}\nRoles:{roles}")),
        || Object::after(user.header).value("roles", &*user.roles),
        |fields| fields.header(user.header).names("Roles", &user.roles),
    )?)
}

async fn show_roles(name: String, client: &mut Client, out: &mut Printer<'_>) -> Result<()> {
    let user = rpc!(client, Read, AuthClient.user_get(AuthUserGetRequest { name: name.clone() }))?;
    let mut roles = Vec::new();
    for role in &user.roles {
        roles.push((role, role::fetch(role, client).await?));
    }
    if out.format() == Format::Json {
        let details = roles.iter().map(|(name, role)| role::to_json(role).always("role", &***name));
        let json = Object::after(user.header).value("roles", &*user.roles);
        return Ok(out.either("", json.raw("details", json::array(details)))?);
    }
    out.line(format!("User: {name}"))?;
    for (name, role) in &roles {
        out.line("")?;
        role::print(name, role, out)?;
    }
    Ok(())
}
