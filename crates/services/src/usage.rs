//! The service that tells what fills the store.

use std::sync::Arc;

use etcd_api::holdfast as api;
use etcd_api::holdfast::prefix_row::Kind;
use etcd_api::holdfast::usage_server::Usage;
use member::{refused, usage};
use mvcc::{Amount, Depth, RowKind, UsageRow, View, prefix_end};
use tonic::{Request, Response, Status};

use crate::admission::{Admission, Learner};
use crate::authentication::Sender;
use crate::call::Method;
use crate::counters::Metrics;

/// Most rows that a caller may ask for.
const ROWS_MAX: usize = 1_000;

/// Counts keys and bytes by prefix.
#[derive(Clone, Debug)]
pub(crate) struct UsageService {
    admission: Admission,
    prefixes: Method,
}

impl UsageService {
    /// Creates the service.
    #[must_use]
    pub(crate) fn new(admission: Admission, metrics: &Arc<Metrics>) -> UsageService {
        UsageService { admission, prefixes: Method::new(metrics, "holdfast.v1.Usage", "Prefixes") }
    }

    async fn count(
        &self,
        request: Request<api::PrefixesRequest>,
    ) -> Result<api::PrefixesResponse, Status> {
        let sender = Sender::of(&request);
        let published = self.admission.admit(request.metadata(), Learner::Serves).await?;
        let api::PrefixesRequest { prefix, rows, one_level } = request.into_inner();
        let rows_max = match rows as usize {
            0 => usage::ROWS_DEFAULT,
            rows @ ..=ROWS_MAX => rows,
            rows => {
                let text =
                    format!("holdfast: {rows} rows are too many: ask for at most {ROWS_MAX}");
                return Err(Status::invalid_argument(text));
            }
        };
        // Clients write the range of all keys as `\0` to `\0`, and so do permissions.
        let (first, end) =
            (if prefix.is_empty() { &[0][..] } else { &prefix }, prefix_end(&prefix));
        self.admission.check_read(&published, &sender, first, &end)?;
        drop(published);
        let depth = if one_level { Depth::OneLevel } else { Depth::Largest };
        let handle = self.admission.handle();
        let counted = usage::count(handle, prefix.to_vec(), rows_max, depth).await;
        let (view, rows) = counted.map_err(refused)?;
        // The keys may be newer than the first check.
        self.admission.check_read(&handle.published(), &sender, first, &end)?;
        Ok(usage_of(&view, rows))
    }
}

/// Returns the answer with the rows that were counted in a view.
#[must_use]
pub fn usage_of(view: &View, rows: Vec<UsageRow>) -> api::PrefixesResponse {
    let mut total = Amount::default();
    rows.iter().for_each(|row| total += row.amount);
    api::PrefixesResponse {
        revision: view.revision().0.cast_signed(),
        compacted_revision: view.compacted().map_or(0, |revision| revision.0.cast_signed()),
        total: Some(amount(total)),
        rows: rows.into_iter().map(row).collect(),
    }
}

fn amount(Amount { keys, live_bytes, history_bytes, writes }: Amount) -> api::Amount {
    api::Amount { keys, live_bytes, history_bytes, writes }
}

fn row(row: UsageRow) -> api::PrefixRow {
    let kind = match row.kind {
        RowKind::Prefix => Kind::Prefix,
        RowKind::Key => Kind::Key,
        RowKind::Others => Kind::Others,
    };
    api::PrefixRow {
        prefix: row.prefix.into(),
        kind: kind.into(),
        amount: Some(amount(row.amount)),
    }
}

#[tonic::async_trait]
impl Usage for UsageService {
    async fn prefixes(
        &self,
        request: Request<api::PrefixesRequest>,
    ) -> Result<Response<api::PrefixesResponse>, Status> {
        self.prefixes.answer(self.count(request)).await
    }
}
