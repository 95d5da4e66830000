//! Whether the Secrets with the keys of backups exist. They lack the operator's label, so they are
//! not watched but polled.

use std::collections::BTreeMap;
use std::time::Duration;

use k8s_openapi::api::core::v1::Secret;
use kube::{Api, Client};
use parking_lot::Mutex;
use planner::crd::EncryptionKeyRef;
use tokio::time::Instant;

use crate::errors::describe;

/// Age at which a Secret is read again.
const READ_AGAIN: Duration = Duration::from_secs(30);

/// The keys that were found recently.
#[derive(Debug, Default)]
pub(crate) struct BackupKeys {
    /// When each was found, by namespace, Secret and entry.
    found: Mutex<BTreeMap<[String; 3], Instant>>,
}

impl BackupKeys {
    /// Returns whether the API server says that a Secret or its entry does not exist.
    pub(crate) async fn is_missing(
        &self,
        client: &Client,
        namespace: &str,
        key: &EncryptionKeyRef,
    ) -> bool {
        let id = [namespace.to_owned(), key.name.clone(), key.key.clone()];
        self.found.lock().retain(|_, at| at.elapsed() < READ_AGAIN);
        if self.found.lock().contains_key(&id) {
            return false;
        }
        match Api::<Secret>::namespaced(client.clone(), namespace).get_opt(&key.name).await {
            Ok(Some(Secret { data: Some(data), .. })) if data.contains_key(&key.key) => {
                self.found.lock().insert(id, Instant::now());
                false
            }
            Ok(_) => true,
            Err(error) => {
                tracing::debug!(error = describe(&error), "cannot read the key of the backups");
                false
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::fake_api::FakeApi;

    #[tokio::test(start_paused = true)]
    async fn key_is_missing_without_its_secret_or_its_entry() {
        let secret = json!({"apiVersion": "v1", "kind": "Secret",
            "metadata": {"name": "keys"}, "data": {"key": "MQ=="}});
        let with = FakeApi::default().with("/api/v1/namespaces/shop/secrets/keys", secret).client();
        let without = FakeApi::default().client();
        let keys = BackupKeys::default();
        let is_missing = async |client, key: &str| {
            let key = EncryptionKeyRef { name: "keys".to_owned(), key: key.to_owned() };
            keys.is_missing(client, "shop", &key).await
        };
        assert!(is_missing(&with, "other").await);
        assert!(!is_missing(&with, "key").await);
        assert!(!is_missing(&without, "key").await, "it was found a moment ago");
        tokio::time::advance(READ_AGAIN).await;
        assert!(is_missing(&without, "key").await);
    }
}
