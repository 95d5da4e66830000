//! Finds what may go wrong when Kubernetes' objects return.

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, Read, Seek};

use bytes::Bytes;

use crate::merge::{Cursor, State};
use crate::object::{NAMESPACES, Object, is_encrypted, split_last};
use crate::order::hash;
use crate::plan::{Plan, is_key_of};
use crate::selection::{Kind, Selection, Span};
use crate::{Sample, spool};

/// Key of the controller manager's Lease, below the API server's prefix.
const CONTROLLERS_LEASE: &[u8] = b"leases/kube-system/kube-controller-manager";

/// A reason to warn about an object. The worst come first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Concern {
    /// A namespace is being deleted, with everything that returns to it.
    Terminating,
    /// The object had a `deletionTimestamp`.
    WasTerminating,
    /// It is encrypted, which hides its owners, and is not a Secret.
    Encrypted,
    /// Its owner will not exist.
    NoOwner,
    /// Its definition will not exist.
    NoDefinition,
    /// Its namespace will not exist.
    NoNamespace,
    /// Another object with its name will be replaced.
    Replaces,
    /// Another object with its name stays.
    NameTaken,
    /// It is a volume claim, whose volume may be gone.
    Claim,
    /// It is a Service, whose address may be taken.
    Service,
}

/// What a user should know before a plan is written.
#[derive(Debug, Default)]
pub struct Advice {
    /// The objects that each concern applies to.
    pub concerns: BTreeMap<Concern, Sample<String>>,
    /// The Leases of the controller managers that would act on objects with owners.
    pub controllers: BTreeSet<Bytes>,
}

/// What the objects of a plan need.
#[derive(Default)]
struct Needs {
    /// Keys of namespaces and definitions, and whether each will exist.
    keys: BTreeMap<Vec<u8>, bool>,
    /// The API servers' prefixes below which owners are missing so far.
    roots: BTreeSet<Bytes>,
    /// Hashes of name and UID of these owners.
    owners: BTreeSet<(u64, u64)>,
}

impl Advice {
    fn add(&mut self, concern: Concern, name: impl FnOnce() -> String) {
        self.concerns.entry(concern).or_default().push(name);
    }
}

impl Needs {
    /// Takes note of a key that will exist. An encrypted one may be any owner with its name.
    fn on_key(&mut self, key: &[u8], value: &[u8], removed: &BTreeSet<u64>) {
        if let Some(object) = Object::decode(value).filter(|it| !removed.contains(&hash(&it.uid))) {
            self.owners.remove(&(hash(&object.name), hash(&object.uid)));
        } else if let Some((_, name)) = split_last(key).filter(|_| is_encrypted(value)) {
            let name = hash(&String::from_utf8_lossy(name));
            self.owners.extract_if((name, 0)..=(name, u64::MAX), |_| true).for_each(drop);
        }
    }
}

/// Returns the keys of the namespace and of the definition that an object needs.
fn needed_keys(key: &[u8], object: &Object) -> impl Iterator<Item = (Concern, Vec<u8>)> + use<> {
    let (root, definition) = object.locate(key).unzip();
    let namespace = (root.filter(|_| !object.namespace.is_empty()))
        .map(|root| [root, NAMESPACES.as_bytes(), object.namespace.as_bytes()].concat());
    let both = [(Concern::NoNamespace, namespace), (Concern::NoDefinition, definition.flatten())];
    both.into_iter().filter_map(|(concern, key)| Some((concern, key?)))
}

impl<F: Read + Seek> Plan<F> {
    /// Finds the concerns. That reads keys outside the selection from `now`. After an error,
    /// `advice` still has all that the plan itself shows.
    pub async fn advise<S>(&mut self, mut now: S, advice: &mut Advice) -> Result<(), S::Error>
    where
        S: State<Error: From<io::Error>>,
    {
        let mut needs = self.survey(advice)?;
        let selected = self.selection.namespace().map(|namespace| namespace.key().to_vec());
        needs.keys.extend(selected.clone().map(|key| (key, false)));
        let mut terminating = BTreeMap::new();
        for (key, exists) in &mut needs.keys {
            let found = now.page(&Span::of_key(key)).await?.pairs.pop();
            *exists = found.is_some();
            let object = found.and_then(|pair| Object::decode(&pair.value));
            terminating.extend(object.filter(|it| it.is_terminating).map(|it| (key.clone(), it)));
        }
        for change in spool::read(&mut self.file)?.take_while(|_| self.objects.are_put) {
            let change = change?;
            if let Some(exists) = needs.keys.get_mut(&*change.key) {
                *exists = change.value.is_some();
                terminating.retain(|key, _| *key != change.key || selected.as_ref() == Some(key));
            }
            if let Some(value) = change.value.filter(|value| is_encrypted(value)) {
                needs.on_key(&change.key, &value, &self.objects.removed);
            }
        }
        terminating.values().for_each(|it| advice.add(Concern::Terminating, || it.to_string()));
        let roots = Selection::of_prefixes(needs.roots.iter().cloned().collect());
        let mut present = Cursor::new(now, roots.spans());
        while !needs.owners.is_empty()
            && let Some(pair) = present.next().await?
        {
            needs.on_key(&pair.key, &pair.value, &self.objects.removed);
        }
        if !needs.owners.is_empty() || needs.keys.values().any(|exists| !exists) {
            self.name_dependents(&needs, advice)?;
        }
        Ok(())
    }

    /// Calls `visit` with each object that the plan puts, and whether its key is missing now.
    fn each_object(&mut self, mut visit: impl FnMut(&[u8], &Object, bool)) -> io::Result<()> {
        for change in spool::read(&mut self.file)?.take_while(|_| self.objects.are_put) {
            let change = change?;
            if let Some(object) = change.value.as_deref().and_then(Object::decode) {
                visit(&change.key, &object, change.seen == 0);
            }
        }
        Ok(())
    }

    fn survey(&mut self, advice: &mut Advice) -> io::Result<Needs> {
        if self.objects.recreated.count > 0 {
            let replaces = self.selection.kinds().contains(&Kind::Changed);
            let concern = if replaces { Concern::Replaces } else { Concern::NameTaken };
            advice.concerns.insert(concern, self.objects.recreated.clone());
        }
        let (mut needs, other_owners) = (Needs::default(), self.objects.other_owners.clone());
        let replaces = advice.concerns.contains_key(&Concern::Replaces);
        self.each_object(|key, object, is_missing| {
            let returns = is_missing || replaces;
            for (concern, applies) in [
                (Concern::WasTerminating, object.is_terminating),
                (Concern::Claim, object.is("PersistentVolumeClaim")),
                (Concern::Service, object.is("Service")),
            ] {
                if applies {
                    advice.add(concern, || object.to_string());
                }
            }
            needs.keys.extend(needed_keys(key, object).map(|(_, key)| (key, false)));
            let root = object.locate(key).map_or(&b"/registry/"[..], |(root, _)| root);
            if returns && !object.owners.is_empty() {
                advice.controllers.insert([root, CONTROLLERS_LEASE].concat().into());
            }
            for owner in object.owners.iter().filter(|it| other_owners.contains(&hash(&it.uid))) {
                needs.roots.insert(Bytes::copy_from_slice(root));
                needs.owners.insert((hash(&owner.name), hash(&owner.uid)));
            }
        })?;
        let root = self.selection.namespace().map_or(&b"/registry/"[..], |it| &it.root);
        for change in spool::read(&mut self.file)?.take_while(|_| self.objects.are_put) {
            let spool::Change { key, seen, value, .. } = change?;
            if seen == 0
                && value.as_deref().is_some_and(is_encrypted)
                && is_key_of("secrets", &key) != Some(true)
            {
                advice
                    .add(Concern::Encrypted, || format!("{:.256}", String::from_utf8_lossy(&key)));
                advice.controllers.insert([root, CONTROLLERS_LEASE].concat().into());
            }
        }
        Ok(needs)
    }

    fn name_dependents(&mut self, needs: &Needs, advice: &mut Advice) -> io::Result<()> {
        self.each_object(|key, object, _| {
            for (concern, _) in needed_keys(key, object).filter(|(_, key)| !needs.keys[key]) {
                advice.add(concern, || object.to_string());
            }
            for owner in &object.owners {
                if needs.owners.contains(&(hash(&owner.name), hash(&owner.uid))) {
                    let name = || format!("{object} (owner {} {:.256})", owner.kind, owner.name);
                    advice.add(Concern::NoOwner, name);
                }
            }
        })
    }
}
