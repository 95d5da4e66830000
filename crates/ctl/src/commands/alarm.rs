//! `alarm`: lists and disarms alarms.

use std::io::Write;

use anyhow::Result;
use clap::Subcommand;
use etcd_api::etcdserverpb::alarm_request::AlarmAction;
use etcd_api::etcdserverpb::maintenance_client::MaintenanceClient;
use etcd_api::etcdserverpb::{AlarmMember, AlarmRequest, AlarmResponse};

use crate::client::{Client, rpc};
use crate::output::Printer;
use crate::output::json::Object;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Subcommand)]
pub(super) enum Alarm {
    /// List the alarms of all members.
    List,
    /// Disarm all alarms, and list them.
    Disarm,
}

impl Alarm {
    pub(super) async fn run(self, client: &mut Client, out: &mut Printer<'_>) -> Result<()> {
        let mut shown = list(client).await?;
        if self == Alarm::Disarm {
            for AlarmMember { member_id, alarm } in std::mem::take(&mut shown).alarms {
                let action = AlarmAction::Deactivate.into();
                let request = AlarmRequest { action, member_id, alarm };
                shown.alarms.extend(rpc!(client, Write, MaintenanceClient.alarm(request))?.alarms);
            }
        }
        let alarms = || shown.alarms.iter().map(|one| (one.member_id, one.alarm()));
        Ok(out.answer(
            |out| {
                alarms().try_for_each(|(id, kind)| {
                    writeln!(out, "memberID:{id} alarm:{}", kind.as_str_name())
                })
            },
            || {
                let one = |(id, kind)| {
                    Object::default().value("memberID", id).value("alarm", i32::from(kind))
                };
                Object::after(shown.header).list("alarms", alarms().map(one))
            },
            |fields| {
                alarms().fold(fields.header(shown.header), |fields, (id, kind)| {
                    fields.id("MemberID", id).value("AlarmType", kind.as_str_name()).end()
                })
            },
        )?)
    }
}

pub(super) async fn list(client: &mut Client) -> Result<AlarmResponse> {
    rpc!(client, Read, MaintenanceClient.alarm(AlarmRequest::default()))
}
