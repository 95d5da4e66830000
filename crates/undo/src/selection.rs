//! Which keys and which kinds of changes a command concerns.

use bytes::Bytes;

use crate::object::{NAMESPACES, Object};

/// The keys from `start` on, up to but not including `end`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Span {
    /// The first key. It is not empty.
    pub start: Bytes,
    /// `None` for no end.
    pub end: Option<Bytes>,
}

/// What has happened to a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Kind {
    /// It existed before, and does not now.
    Deleted,
    /// It has another value.
    Changed,
    /// It did not exist before.
    Created,
}

/// A namespace of Kubernetes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Namespace {
    /// The API server's prefix, which ends with `/`.
    pub root: Bytes,
    /// Its name.
    pub name: String,
}

/// Keys, and kinds of changes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Selection {
    spans: Vec<Span>,
    namespace: Option<Namespace>,
    only: Vec<Kind>,
    /// A revert leaves keys alone that were put after this revision.
    pub until: Option<i64>,
}

impl Span {
    /// Returns the span of one key.
    pub fn of_key(key: &[u8]) -> Span {
        Span { start: Bytes::copy_from_slice(key), end: Some([key, &[0]].concat().into()) }
    }

    /// Returns the keys with a prefix.
    pub fn of_prefix(prefix: &[u8]) -> Span {
        let last = prefix.iter().rposition(|byte| *byte < u8::MAX);
        let end = last.map(|last| [&prefix[..last], &[prefix[last] + 1]].concat().into());
        Span { start: Bytes::copy_from_slice(prefix.max(&[0])), end }
    }

    /// Returns whether it holds a key.
    pub fn contains(&self, key: &[u8]) -> bool {
        *self.start <= *key && self.end.as_deref().is_none_or(|end| key < end)
    }

    /// Returns whether it holds only its start.
    pub fn is_one_key(&self) -> bool {
        self.end.as_ref().and_then(|end| end.strip_suffix(&[0])) == Some(&self.start)
    }

    /// Returns `range_end` of a request.
    pub fn range_end(&self) -> Bytes {
        match self.is_one_key() {
            true => Bytes::new(),
            false => self.end.clone().unwrap_or(Bytes::from_static(&[0])),
        }
    }
}

impl Kind {
    /// All kinds.
    pub const ALL: [Kind; 3] = [Kind::Deleted, Kind::Changed, Kind::Created];

    /// Returns the word for it in flags and output.
    pub fn word(self) -> &'static str {
        match self {
            Kind::Deleted => "deleted",
            Kind::Changed => "changed",
            Kind::Created => "created",
        }
    }

    /// Returns the kind of the change that undoes it.
    pub fn opposite(self) -> Kind {
        match self {
            Kind::Deleted => Kind::Created,
            Kind::Changed => Kind::Changed,
            Kind::Created => Kind::Deleted,
        }
    }
}

impl Namespace {
    /// Returns the key of the Namespace object.
    pub fn key(&self) -> Bytes {
        [&self.root, NAMESPACES.as_bytes(), self.name.as_bytes()].concat().into()
    }

    fn holds_object(&self, object: &Object) -> bool {
        object.namespace == self.name || (object.is("Namespace") && object.name == self.name)
    }

    fn holds_key(&self, key: &[u8]) -> bool {
        namespace_of(&key[self.root.len()..]) == Some(self.name.as_bytes())
    }
}

/// Returns the namespace in a key without the API server's prefix. Only a group has a dot, so
/// `example.com/shop/x` is cluster-wide.
pub(crate) fn namespace_of(path: &[u8]) -> Option<&[u8]> {
    let parts = Vec::from_iter(path.split(|byte| *byte == b'/').take(5));
    match parts[..] {
        [b"namespaces", namespace] | [b"services", _, namespace, _] => Some(namespace),
        [resource, namespace, _] if !resource.contains(&b'.') => Some(namespace),
        [group, _, namespace, _] if group.contains(&b'.') => Some(namespace),
        _ => None,
    }
}

/// Shortens a prefix until a key has it.
pub(crate) fn shorten(prefix: &mut Vec<u8>, key: &[u8]) {
    prefix.truncate(prefix.iter().zip(key).take_while(|(a, b)| a == b).count());
}

impl Selection {
    /// Selects one key.
    pub fn of_key(key: &[u8]) -> Selection {
        Selection {
            spans: vec![Span::of_key(key)],
            namespace: None,
            only: Kind::ALL.to_vec(),
            until: None,
        }
    }

    /// Selects the keys with any of these prefixes.
    pub fn of_prefixes(mut prefixes: Vec<Bytes>) -> Selection {
        prefixes.sort_unstable();
        prefixes.dedup_by(|longer, kept| longer.starts_with(kept));
        let spans = prefixes.iter().map(|prefix| Span::of_prefix(prefix)).collect();
        Selection { spans, namespace: None, only: Kind::ALL.to_vec(), until: None }
    }

    /// Selects a Namespace object, and all objects in the namespace.
    pub fn of_namespace(namespace: Namespace) -> Selection {
        let all = Selection::of_prefixes(vec![namespace.root.clone()]);
        Selection { namespace: Some(namespace), ..all }
    }

    /// Selects only these kinds of changes.
    #[must_use]
    pub fn only(mut self, kinds: &[Kind]) -> Selection {
        self.only.retain(|kind| kinds.contains(kind));
        self
    }

    /// Returns spans that hold all selected keys. They are sorted, and do not overlap.
    pub fn spans(&self) -> &[Span] {
        &self.spans
    }

    /// Returns the key, if it selects only one.
    pub fn key(&self) -> Option<&Bytes> {
        self.spans.first().filter(|span| span.is_one_key()).map(|span| &span.start)
    }

    /// Returns the namespace, if it selects one.
    pub fn namespace(&self) -> Option<&Namespace> {
        self.namespace.as_ref()
    }

    /// Returns the selected kinds of changes.
    pub fn kinds(&self) -> &[Kind] {
        &self.only
    }

    /// Returns whether a key is selected. The value is empty if it is not known.
    pub fn holds(&self, key: &[u8], value: &[u8]) -> bool {
        self.spans.iter().any(|span| span.contains(key))
            && self.namespace.as_ref().is_none_or(|namespace| match Object::decode(value) {
                // Another API server may have its prefix below this one.
                Some(object) => {
                    namespace.holds_object(&object)
                        && object.locate(key).is_none_or(|(root, _)| root == namespace.root)
                }
                None => namespace.holds_key(key),
            })
    }
}
