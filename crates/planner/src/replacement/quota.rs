//! Reads the refusal of a ResourceQuota. A dry run counts the new object beside the present one,
//! although it will take its place.

use std::collections::BTreeMap;

use k8s_openapi::api::core::v1::ResourceQuota;
use serde_json::Value;

use super::list;
use crate::crd::in_bytes;

/// Returns whether a refusal is that of a quota that has room once `present` is gone.
///
/// It reads like `exceeded quota: NAME, requested: pods=1, used: pods=3, limited: pods=3`.
#[must_use]
pub fn fits_instead(refusal: &str, present: &Value) -> bool {
    let fits = || {
        let (_, rest) = refusal.split_once("exceeded quota: ")?.1.split_once(", requested: ")?;
        let (requested, rest) = rest.split_once(", used: ")?;
        let (used, limited) = rest.split_once(", limited: ")?;
        let (used, limited) = (amounts(used)?, amounts(limited)?);
        amounts(requested)?.into_iter().try_fold(true, |fits, (resource, amount)| {
            let left = used.get(resource)?.saturating_sub(usage(present, resource));
            Some(fits && left + amount <= *limited.get(resource)?)
        })
    };
    fits().unwrap_or(false)
}

/// Says so if a quota has no room for what `wanted` needs beyond `present`. A quota with scopes may
/// not count the object, and is passed over.
#[must_use]
pub fn exceeded(quota: &ResourceQuota, present: &Value, wanted: &Value) -> Option<String> {
    exceeded_by_all(quota, &[present], &[wanted])
}

/// The same for several objects.
#[must_use]
pub fn exceeded_by_all(
    quota: &ResourceQuota,
    present: &[&Value],
    wanted: &[&Value],
) -> Option<String> {
    let is_scoped = quota.spec.iter().any(|it| it.scopes.is_some() || it.scope_selector.is_some());
    let status = quota.status.as_ref().filter(|_| !is_scoped)?;
    let name = quota.metadata.name.as_ref()?;
    status.hard.as_ref()?.iter().find_map(|(resource, limit)| {
        let sum = |objects: &[&Value]| objects.iter().map(|it| usage(it, resource)).sum::<u128>();
        // Only pods differ in number.
        let counts_others = resource.contains("persistentvolumeclaims")
            || (resource.starts_with("count/") && resource != "count/pods");
        let more = if counts_others && present.len() != wanted.len() {
            0
        } else {
            sum(wanted).saturating_sub(sum(present))
        };
        let used = thousandths(&status.used.as_ref()?.get(resource)?.0)?;
        (more > 0 && thousandths(&limit.0)? < used + more)
            .then(|| format!("the quota {name} limits {resource} to {}", limit.0))
    })
}

fn amounts(text: &str) -> Option<BTreeMap<&str, u128>> {
    let pairs = text.split(',').map(|pair| pair.split_once('='));
    pairs.map(|pair| Some((pair?.0, thousandths(pair?.1)?))).collect()
}

/// Returns the thousandths in a quantity.
#[must_use]
pub fn thousandths(quantity: &str) -> Option<u128> {
    match quantity.strip_suffix('m') {
        Some(number) => number.parse::<u64>().ok().map(u128::from),
        None if quantity == "0" => Some(0),
        None if let Some(scaled) = in_bytes(&format!("{quantity}k")) => Some(scaled.into()),
        None => Some(1000 * u128::from(in_bytes(quantity)?)),
    }
}

/// Returns how much of a quota's resource an object uses.
fn usage(object: &Value, resource: &str) -> u128 {
    let spec = &object["spec"];
    if let Some((class, resource)) = resource.split_once(".storageclass.storage.k8s.io/") {
        return if spec["storageClassName"] == class { usage(object, resource) } else { 0 };
    }
    if resource.starts_with("count/") || matches!(resource, "pods" | "persistentvolumeclaims") {
        return 1000;
    }
    let (kind, name) = resource.split_once('.').unwrap_or(("requests", resource));
    let amount = |value: &Value| value.as_str().and_then(thousandths).unwrap_or(0);
    let of = |part: &Value| amount(&part["resources"][kind][name]);
    let first = || list(&spec["initContainers"]);
    let sidecars = first().filter(|it| it["restartPolicy"] == "Always");
    let running = list(&spec["containers"]).chain(sidecars).map(of).sum();
    first().chain([spec]).map(of).fold(running, u128::max) + amount(&spec["overhead"][name])
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn quota_that_the_refusal_does_not_name_must_have_room_too() {
        let pod =
            |cpu| json!({"spec": {"containers": [{"resources": {"requests": {"cpu": cpu}}}]}});
        let status =
            json!({"hard": {"cpu": "2", "pods": "3"}, "used": {"cpu": "1800m", "pods": "3"}});
        let quota = json!({"metadata": {"name": "team"}, "status": status});
        let quota = serde_json::from_value(quota).unwrap();
        assert_eq!(exceeded(&quota, &pod("600m"), &pod("0.8")), None);
        let said = exceeded(&quota, &pod("600m"), &pod("0.9"));
        assert_eq!(said.as_deref(), Some("the quota team limits cpu to 2"));
    }

    #[test]
    fn full_quota_has_room_for_an_object_that_is_no_larger_than_the_present_one() {
        let container = json!({"resources": {"limits": {"cpu": "500m"}}});
        let pod = json!({"spec": {"containers": [container, container]}});
        let claim = json!({"spec": {"storageClassName": "slow",
            "resources": {"requests": {"storage": "8Gi"}}}});
        let of_class = |class| format!("{class}.storageclass.storage.k8s.io/requests.storage");
        for (present, resource, [requested, used, limited], expected) in [
            (&pod, "pods", ["1", "3", "3"], true),
            (&pod, "pods", ["1", "3", "2"], false),
            (&pod, "limits.cpu", ["1100m", "3", "3100m"], true),
            (&pod, "limits.cpu", ["1101m", "3", "3100m"], false),
            (&claim, &of_class("slow"), ["8Gi", "24Gi", "24Gi"], true),
            (&claim, &of_class("fast"), ["8Gi", "24Gi", "24Gi"], false),
            (&claim, &of_class("fast"), ["8Gi", "0", "0"], false),
        ] {
            let refusal = format!(
                "is forbidden: exceeded quota: team, requested: {resource}={requested}, used: \
                 {resource}={used}, limited: {resource}={limited}"
            );
            assert_eq!(fits_instead(&refusal, present), expected, "{refusal}");
        }
        assert!(!fits_instead("failed quota: team: must specify limits.cpu", &pod));
    }
}
