//! Refuses documents in which a field occurs twice. The library that reads them takes the last one,
//! so that a request could mean something else here than where it was checked.

use std::collections::BTreeSet;
use std::fmt;

use serde::de::{Deserialize, Deserializer, Error, MapAccess, SeqAccess, Visitor};

/// Limits the memory for the names of one object. No request has more than a few dozen fields.
const FIELDS_MAX: usize = 1000;

/// A document in which every field of every object occurs at most once.
pub(super) struct OnceEach;

impl<'de> Deserialize<'de> for OnceEach {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<OnceEach, D::Error> {
        deserializer.deserialize_any(AnyValue)
    }
}

struct AnyValue;

impl<'de> Visitor<'de> for AnyValue {
    type Value = OnceEach;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("any value")
    }

    fn visit_bool<E>(self, _: bool) -> Result<OnceEach, E> {
        Ok(OnceEach)
    }

    fn visit_i64<E>(self, _: i64) -> Result<OnceEach, E> {
        Ok(OnceEach)
    }

    fn visit_u64<E>(self, _: u64) -> Result<OnceEach, E> {
        Ok(OnceEach)
    }

    fn visit_f64<E>(self, _: f64) -> Result<OnceEach, E> {
        Ok(OnceEach)
    }

    fn visit_str<E>(self, _: &str) -> Result<OnceEach, E> {
        Ok(OnceEach)
    }

    fn visit_unit<E>(self) -> Result<OnceEach, E> {
        Ok(OnceEach)
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut items: A) -> Result<OnceEach, A::Error> {
        while items.next_element::<OnceEach>()?.is_some() {}
        Ok(OnceEach)
    }

    fn visit_map<A: MapAccess<'de>>(self, mut fields: A) -> Result<OnceEach, A::Error> {
        let mut names = BTreeSet::new();
        while let Some(name) = fields.next_key::<String>()? {
            let is_first = names.insert(in_camel_case(&name));
            if !is_first {
                return Err(A::Error::custom(format_args!("the field {name:?} occurs twice")));
            }
            if FIELDS_MAX < names.len() {
                return Err(A::Error::custom(format_args!(
                    "an object has over {FIELDS_MAX} fields"
                )));
            }
            fields.next_value::<OnceEach>()?;
        }
        Ok(OnceEach)
    }
}

/// Returns the other form of a name such as `range_end`, which stands for the same field.
fn in_camel_case(name: &str) -> String {
    let mut after_line = false;
    let mut camel = String::with_capacity(name.len());
    for letter in name.chars() {
        if letter == '_' {
            after_line = true;
            continue;
        }
        camel.push(if after_line { letter.to_ascii_uppercase() } else { letter });
        after_line = false;
    }
    camel
}
