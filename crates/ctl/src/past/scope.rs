//! The flags that select keys.

use std::ffi::OsString;
use std::os::unix::ffi::{OsStrExt, OsStringExt};

use anyhow::{Result, bail};
use bytes::Bytes;
use clap::Args;
use clap::builder::{NonEmptyStringValueParser, PossibleValuesParser, TypedValueParser};
use undo::{Kind, Namespace, Selection};

use crate::failure::{BAD_ARGUMENTS, exit};
use crate::quoting::{key_text, shell_bytes, shell_word};
use crate::range::bytes;

/// The default of kube-apiserver's `--etcd-prefix`.
const ROOT: &str = "/registry/";

// A key, prefixes, a namespace, or everything.
#[derive(Args, Debug, Default)]
pub(crate) struct Scope {
    /// A single key. With --prefix after it, all keys that begin with it, as in `get`.
    #[arg(conflicts_with_all = ["prefix", "namespace", "all"])]
    key: Option<OsString>,
    /// All keys with this prefix. Can be repeated.
    #[arg(long)]
    prefix: Vec<OsString>,
    /// All keys.
    #[arg(long, conflicts_with_all = ["prefix", "namespace"])]
    all: bool,
    #[command(flatten)]
    kubernetes: Kubernetes,
}

// No doc comments: clap would make them the summary of each command.
#[expect(missing_docs, reason = "see above")]
#[derive(Args, Debug, Default)]
pub struct Kubernetes {
    /// A Kubernetes namespace with all its objects, if kube-apiserver stores its data here.
    #[arg(long, value_name = "NAME", value_parser = namespace, conflicts_with = "prefix")]
    namespace: Option<String>,
    /// The API server's --etcd-prefix, for --namespace. Default: /registry/.
    #[arg(long, value_name = "PREFIX", hide_short_help = true)]
    #[arg(value_parser = NonEmptyStringValueParser::new())]
    kubernetes_prefix: Option<String>,
}

#[expect(missing_docs, reason = "see above")]
#[derive(Args, Debug)]
pub struct Only {
    /// Select only keys with these kinds of change, separated by commas. Default: all kinds. With
    /// --namespace, the default is `deleted`, except in `history`.
    #[arg(long, value_name = "CHANGES", value_delimiter = ',', value_parser = kind())]
    only: Vec<Kind>,
}

fn kind() -> impl TypedValueParser<Value = Kind> {
    let find = |word: String| Kind::ALL.into_iter().find(|kind| kind.word() == word);
    PossibleValuesParser::new(Kind::ALL.map(Kind::word))
        .map(move |word| find(word).expect("the word is a possible one"))
}

fn namespace(text: &str) -> Result<String, &'static str> {
    let is_allowed = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-';
    let is_name = !text.is_empty() && text.chars().all(is_allowed);
    is_name.then(|| text.to_owned()).ok_or("expected lower-case letters, digits and dashes")
}

/// Parses a revision. To members, 0 would mean the latest.
pub(crate) fn revision(text: &str) -> Result<i64, &'static str> {
    text.parse().ok().filter(|it| *it > 0).ok_or("expected a revision, as `history` shows them")
}

/// Fails if a namespace is selected, and no keys were found.
pub(crate) fn ensure_namespace_exists(selection: &Selection, keys: u64) -> Result<()> {
    let Some(Namespace { root, name }) = selection.namespace().filter(|_| keys == 0) else {
        return Ok(());
    };
    bail!(
        "there is no namespace {name} below {}: check the name, the revision or time, and \
         --kubernetes-prefix",
        key_text(root)
    )
}

impl Kubernetes {
    /// Returns the prefix as the API server uses it: with a slash at each end.
    fn root(&self) -> Bytes {
        let given = self.kubernetes_prefix.as_deref().unwrap_or(ROOT);
        format!("/{}/", given.trim_matches('/')).replace("//", "/").into()
    }

    /// Returns the selection of the namespace, if one is named.
    ///
    /// # Errors
    ///
    /// If there is only a prefix.
    pub fn selection(&self) -> Result<Option<Selection>> {
        if self.namespace.is_none() && self.kubernetes_prefix.is_some() {
            let text = "--kubernetes-prefix has no effect without --namespace: leave it out";
            return Err(exit(BAD_ARGUMENTS, text));
        }
        let namespace = self.namespace.clone().map(|name| Namespace { root: self.root(), name });
        Ok(namespace.map(Selection::of_namespace))
    }
}

impl Only {
    /// Narrows a selection to the kinds that are named, if any are.
    pub(crate) fn narrow(&self, selection: Selection) -> Selection {
        if self.only.is_empty() { selection } else { selection.only(&self.only) }
    }

    /// Does the same for a revert. In a namespace, that only brings keys back unless it is asked
    /// for more: a deletion in the store would bypass finalizers.
    #[must_use]
    pub fn for_revert(&self, selection: Selection) -> Selection {
        match self.only.is_empty() && selection.namespace().is_some() {
            true => selection.only(&[Kind::Deleted]),
            false => self.narrow(selection),
        }
    }
}

impl Scope {
    /// Returns the scope of one key, or a wider one if no argument can hold that key.
    pub(super) fn of_key(key: Vec<u8>) -> Scope {
        if key.contains(&0) {
            return Scope::of_prefixes(vec![key]);
        }
        Scope { key: Some(OsString::from_vec(key)), ..Scope::default() }
    }

    /// Does the same for prefixes.
    pub(super) fn of_prefixes(mut prefixes: Vec<Vec<u8>>) -> Scope {
        for prefix in &mut prefixes {
            prefix.truncate(prefix.iter().take_while(|byte| **byte != 0).count());
        }
        if prefixes.is_empty() || prefixes.iter().any(Vec::is_empty) {
            return Scope { all: true, ..Scope::default() };
        }
        Scope { prefix: prefixes.into_iter().map(OsString::from_vec).collect(), ..Scope::default() }
    }

    pub(crate) fn selection(&self) -> Result<Selection> {
        let refuse = |text| Err(exit(BAD_ARGUMENTS, text));
        if self.key.iter().chain(&self.prefix).any(|word| word.is_empty()) {
            return refuse("the key or --prefix is empty: give a value, or --all for all keys");
        }
        match (&self.key, self.kubernetes.selection()?) {
            (Some(key), _) => Ok(Selection::of_key(key.as_bytes())),
            (None, Some(namespace)) => Ok(namespace),
            (None, None) if self.all => Ok(Selection::of_prefixes(vec![Bytes::new()])),
            (None, None) if self.prefix.is_empty() => {
                refuse("no keys are selected: give a key, --prefix, --namespace or --all")
            }
            (None, None) => Ok(Selection::of_prefixes(self.prefix.iter().map(bytes).collect())),
        }
    }

    /// Returns whether a key lies where Kubernetes keeps its objects.
    pub(crate) fn is_of_kubernetes(&self, key: &[u8]) -> bool {
        key.starts_with(&self.kubernetes.root())
    }

    /// Returns it as words for a shell: those before other flags, and one that must come last.
    pub(super) fn words(&self) -> (Vec<String>, Option<String>) {
        let word = |word: &OsString| shell_bytes(word.as_bytes());
        if let Some(key) = self.key.as_ref().filter(|key| key.as_bytes().starts_with(b"-")) {
            return (Vec::new(), Some(format!("-- {}", word(key))));
        }
        let Kubernetes { namespace, kubernetes_prefix: root } = &self.kubernetes;
        let words = (self.key.iter().map(word))
            .chain(self.prefix.iter().map(|prefix| format!("--prefix {}", word(prefix))))
            .chain(self.all.then(|| "--all".to_owned()))
            .chain(namespace.iter().map(|name| format!("--namespace {name}")))
            .chain(root.iter().map(|root| format!("--kubernetes-prefix {}", shell_word(root))));
        (words.collect(), None)
    }
}
