//! `version`.

use anyhow::Result;
use serde_json::json;

use super::check;
use crate::api::{Kubernetes, explain};
use crate::flags::{Connection, Version};
use crate::output;

pub(super) async fn run(connection: &Connection, flags: &Version) -> Result<()> {
    let own = env!("CARGO_PKG_VERSION");
    let (mut value, mut text) = (json!({"plugin": own}), format!("Plugin: {own}\n"));
    let asked = async {
        if flags.client {
            return Ok(());
        }
        let kubernetes = Kubernetes::connect(connection).await?;
        let version = kubernetes.client.apiserver_version().await.map_err(explain)?.git_version;
        text += &format!("Kubernetes: {version}\n");
        value["kubernetes"] = json!(version);
        match check::operators(&kubernetes).await {
            Ok(operators) => {
                let all = operators.iter().map(|it| (it.name(), it.version()));
                text.extend(all.clone().map(|(name, it)| format!("Operator: {it} ({name})\n")));
                text += if operators.is_empty() { "Operator: not installed\n" } else { "" };
                value["operators"] =
                    all.map(|(name, it)| json!({"name": name, "version": it})).collect();
            }
            Err(cause) => text += &format!("Operator: unknown: {cause}\n"),
        }
        Ok(())
    };
    let asked = asked.await;
    // The plugin's own version is shown in any case.
    output::result(flags.output.map(Into::into), &value, &[], || text)?;
    asked
}
