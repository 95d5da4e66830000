//! `role`: manages roles and their permissions.

use std::io;

use anyhow::Result;
use bytes::Bytes;
use clap::{Subcommand, ValueEnum};
use etcd_api::authpb::Permission;
use etcd_api::authpb::permission::Type;
use etcd_api::etcdserverpb::auth_client::AuthClient;
use etcd_api::etcdserverpb::{
    AuthRoleAddRequest, AuthRoleDeleteRequest, AuthRoleGetRequest, AuthRoleGetResponse,
    AuthRoleGrantPermissionRequest, AuthRoleListRequest, AuthRoleRevokePermissionRequest,
};

use crate::client::{Client, rpc};
use crate::output::Printer;
use crate::output::json::{Object, base64};
use crate::range::{Range, ZERO, bytes, prefix_end};

#[derive(Clone, Copy, Debug, ValueEnum)]
pub(super) enum Access {
    Read,
    Write,
    Readwrite,
}

#[derive(Debug, Subcommand)]
pub(super) enum Role {
    /// Add a role.
    Add {
        /// Name of the role.
        name: String,
    },
    /// Delete a role.
    Delete {
        /// Name of the role.
        name: String,
    },
    /// Show the permissions of a role.
    Get {
        /// Name of the role.
        name: String,
    },
    /// List all roles.
    List,
    /// Grant a role the permission to read or write keys.
    GrantPermission {
        /// Name of the role.
        name: String,
        /// What the role may do.
        #[arg(ignore_case = true)]
        access: Access,
        #[command(flatten)]
        range: Range,
    },
    /// Revoke a permission from a role.
    RevokePermission {
        /// Name of the role.
        name: String,
        #[command(flatten)]
        range: Range,
    },
}

impl Role {
    pub(super) async fn run(self, client: &mut Client, out: &mut Printer<'_>) -> Result<()> {
        let (text, header) = match self {
            Role::Add { name } => {
                let (text, request) = (format!("Role {name} created"), AuthRoleAddRequest { name });
                (text.into(), rpc!(client, Write, AuthClient.role_add(request))?.header)
            }
            Role::Delete { name } => {
                let text = format!("Role {name} deleted");
                let request = AuthRoleDeleteRequest { role: name };
                (text.into(), rpc!(client, Write, AuthClient.role_delete(request))?.header)
            }
            Role::Get { name } => return Ok(print(&name, &fetch(&name, client).await?, out)?),
            Role::List => {
                let all = rpc!(client, Read, AuthClient.role_list(AuthRoleListRequest {}))?;
                return Ok(out.answer(
                    |out| all.roles.iter().try_for_each(|name| out.line(name)),
                    || Object::after(all.header).value("roles", &*all.roles),
                    |fields| fields.header(all.header).names("Roles", &all.roles),
                )?);
            }
            Role::GrantPermission { name, access, range } => {
                let kind = match access {
                    Access::Read => Type::Read,
                    Access::Write => Type::Write,
                    Access::Readwrite => Type::Readwrite,
                };
                let (text, (key, range_end)) = (format!("Role {name} updated"), ends(&range));
                let perm = Some(Permission { perm_type: kind.into(), key, range_end });
                let request = AuthRoleGrantPermissionRequest { name, perm };
                (
                    text.into(),
                    rpc!(client, Write, AuthClient.role_grant_permission(request))?.header,
                )
            }
            Role::RevokePermission { name, range } => {
                let (key, range_end) = ends(&range);
                let what = if range_end.is_empty() { "key " } else { "range " }.as_bytes();
                let keys = describe(&bytes(&range.key), &range_end);
                let text =
                    [b"Permission of ", what, &keys, b" is revoked from role ", name.as_bytes()];
                let text: Vec<u8> = text.concat();
                let request = AuthRoleRevokePermissionRequest { role: name, key, range_end };
                (text, rpc!(client, Write, AuthClient.role_revoke_permission(request))?.header)
            }
        };
        Ok(out.done(header, text)?)
    }
}

/// Returns the ends of a permission, in which the empty key stands for the first one.
fn ends(range: &Range) -> (Bytes, Bytes) {
    let (key, end) = range.ends();
    (if key.is_empty() { ZERO } else { key }, end)
}

fn describe(key: &[u8], end: &[u8]) -> Vec<u8> {
    match end {
        b"" => key.to_vec(),
        b"\0" => [b"[", key, b", <open ended>"].concat(),
        _ => [b"[", key, b", ", end, b")"].concat(),
    }
}

pub(super) async fn fetch(name: &str, client: &mut Client) -> Result<AuthRoleGetResponse> {
    rpc!(client, Read, AuthClient.role_get(AuthRoleGetRequest { role: name.to_owned() }))
}

pub(super) fn to_json(role: &AuthRoleGetResponse) -> Object {
    let one = |permission: &Permission| {
        Object::default()
            .value("permType", permission.perm_type)
            .value("key", base64(&permission.key))
            .value("range_end", base64(&permission.range_end))
    };
    Object::after(role.header).list("perm", role.perm.iter().map(one))
}

pub(super) fn print(
    name: &str,
    role: &AuthRoleGetResponse,
    out: &mut Printer<'_>,
) -> io::Result<()> {
    let simple = |out: &mut Printer<'_>| {
        out.line(format!("Role {name}"))?;
        for (heading, kind) in [("KV Read:", Type::Read), ("KV Write:", Type::Write)] {
            out.line(heading)?;
            if name == "root" && role.perm.is_empty() {
                out.line("\t[, <open ended>")?;
            }
            let allows = |one: &&Permission| [kind, Type::Readwrite].contains(&one.perm_type());
            for Permission { key, range_end, .. } in role.perm.iter().filter(allows) {
                let mut line = [b"\t", &*describe(key, range_end)].concat();
                if !key.is_empty() && prefix_end(key) == range_end {
                    line.extend([b" (prefix ", &**key, b")"].concat());
                }
                out.line(line)?;
            }
        }
        Ok(())
    };
    out.answer(
        simple,
        || to_json(role),
        |fields| {
            role.perm.iter().fold(fields.header(role.header), |fields, one| {
                let fields =
                    fields.value("PermType", format!(" {}", one.perm_type().as_str_name()));
                fields.text("Key", &one.key).text("RangeEnd", &one.range_end)
            })
        },
    )
}
