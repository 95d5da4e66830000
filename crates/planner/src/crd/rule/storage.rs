//! Rules about volumes.

use super::Rule;

/// `spec.storage`.
pub(in crate::crd) const STORAGE: &[Rule] = &[(
    "!has(self.maxSize) || !isQuantity(string(self.maxSize)) || !isQuantity(string(self.size)) || \
     quantity(string(self.maxSize)).compareTo(quantity(string(self.size))) >= 0",
    "storage.maxSize is less than storage.size: raise it, or remove it, and volumes grow only when \
     size does",
)];

/// `spec.storage.maxSize`.
pub(in crate::crd) const MAX_SIZE: &[Rule] = &[(
    "isQuantity(string(self)) && quantity(string(self)).isGreaterThan(quantity('0'))",
    "storage.maxSize is not a positive quantity: use a value like 64Gi",
)];

/// `spec.storage.size`.
pub(in crate::crd) const SIZE: &[Rule] = &[(
    "isQuantity(string(self)) && quantity(string(self)).isGreaterThan(quantity('0'))",
    "storage.size is not a positive quantity: use a value like 8Gi",
)];
