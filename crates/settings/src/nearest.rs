//! Suggestions for misspelt names.

/// Returns the known name nearest to `given`, if at most a third of the letters differ. Two swapped
/// neighbours count as one mistake.
pub(crate) fn nearest<'a>(
    given: &str,
    known: impl IntoIterator<Item = &'a str>,
) -> Option<&'a str> {
    let given = given.to_lowercase();
    let (distance, name) = known
        .into_iter()
        .map(|name| (strsim::osa_distance(&given, &name.to_lowercase()), name))
        .min_by_key(|(distance, _)| *distance)?;
    (distance <= given.chars().count().max(3) / 3).then_some(name)
}

/// Returns the known name that differs from `given` by one mistake, if there is one.
pub(crate) fn misspelt<'a>(
    given: &str,
    known: impl IntoIterator<Item = &'a str>,
) -> Option<&'a str> {
    known.into_iter().find(|name| strsim::osa_distance(given, name) == 1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nearest_name_is_found_only_if_it_may_be_meant() {
        let known = ["data-dir", "name", "wal-dir"];
        assert_eq!(nearest("datadir", known), Some("data-dir"));
        assert_eq!(nearest("NAME", known), Some("name"));
        assert_eq!(nearest("something-else", known), None);
        assert_eq!(nearest("x", []), None);
        assert_eq!(misspelt("data-dri", known), Some("data-dir"));
    }
}
