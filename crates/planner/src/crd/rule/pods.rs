//! Rules that keep `spec.podTemplate` from overriding what the operator sets.

use super::Rule;

/// `spec.podTemplate`.
pub(in crate::crd) const TEMPLATE: &[Rule] = &[
    (
        "!has(self.volumeMounts) || self.volumeMounts.all(mount, has(self.volumes) && \
         self.volumes.exists(volume, volume.name == mount.name))",
        "podTemplate.volumeMounts refers to a volume that is not in podTemplate.volumes: add it \
         there",
    ),
    (
        "!has(self.sidecars) || self.sidecars.all(sidecar, !has(sidecar.volumeMounts) || \
         sidecar.volumeMounts.all(mount, has(self.volumes) && \
         self.volumes.exists(volume, volume.name == mount.name)))",
        "a sidecar mounts a volume that is not in podTemplate.volumes, and the operator's volumes \
         are only for Holdfast: add a volume of your own",
    ),
];

/// `spec.podTemplate.env`.
pub(in crate::crd) const ENV: &[Rule] = &[(
    "self.all(variable, !variable.name.matches('^(POD_NAME$|HOLDFAST_|ETCD_|ETCDCTL_)'))",
    "podTemplate.env sets POD_NAME, or a variable that begins with HOLDFAST_, ETCD_ or ETCDCTL_, \
     which would change the operator's settings: use spec.server and its extraArgs",
)];

/// `spec.podTemplate.volumes`.
pub(in crate::crd) const VOLUMES: &[Rule] = &[(
    "self.all(volume, !volume.name.matches('^(data|client-tls|peer-tls|operator-token|follow|\
     scratch|backups|backup-(ca|encryption|keys|token)|holdfast-.*)$'))",
    "podTemplate.volumes has a name of the operator's volumes (data, client-tls, peer-tls, \
     operator-token, follow, scratch, backups, backup-ca, -encryption, -keys or -token, \
     holdfast-*): choose another name",
)];

/// `spec.podTemplate.volumeMounts`.
pub(in crate::crd) const MOUNTS: &[Rule] = &[
    (
        "self.all(mount, mount.mountPath.startsWith('/') && \
         !mount.mountPath.matches('//|/[.]{1,2}(/|$)'))",
        "a mountPath in podTemplate.volumeMounts is not a plain absolute path: write it like \
         /mnt/files",
    ),
    (
        "self.all(mount, !mount.mountPath.matches('^/((etc|var|var/lib|tmp)/?)?$|\
         ^/(holdfast|etc/holdfast|var/lib/holdfast(-backups)?|dev|proc|sys)(/|$)'))",
        "a mountPath in podTemplate.volumeMounts would hide the holdfast binary, its data, its \
         certificates or system files: choose a path like /mnt/files",
    ),
];

/// `spec.podTemplate.sidecars`.
pub(in crate::crd) const SIDECARS: &[Rule] = &[
    (
        "self.all(sidecar, !(sidecar.name in ['holdfast', 'restore']))",
        "a sidecar has the name of one of the operator's containers, holdfast and restore: choose \
         another name",
    ),
    (
        "self.all(sidecar, has(sidecar.image) && \
         (!has(sidecar.restartPolicy) || sidecar.restartPolicy == 'Always'))",
        "a sidecar has no image, or a restartPolicy other than Always: set image, and remove \
         restartPolicy",
    ),
    (
        "self.all(sidecar, !has(sidecar.ports) || sidecar.ports.all(port, \
         !(port.containerPort in [2379, 2380, 2381]) && \
         !(has(port.name) && port.name in ['client', 'peer', 'metrics'])))",
        "a sidecar has a port of the member (2379 to 2381; client, peer or metrics): choose \
         another number and name",
    ),
];

/// `spec`: the variables of a cloud's identity.
pub(super) const IDENTITY: Rule = (
    "!has(self.podTemplate.env) || !((has(self.backup) && has(self.backup.auth) && \
     (has(self.backup.auth.aws) || has(self.backup.auth.azure))) || (has(self.restore) && \
     has(self.restore.repository) && has(self.restore.repository.auth) && \
     (has(self.restore.repository.auth.aws) || has(self.restore.repository.auth.azure)))) || \
     self.podTemplate.env.all(variable, !variable.name.matches(\
     '^(AWS_(ROLE_ARN|WEB_IDENTITY_TOKEN_FILE)|AZURE_(CLIENT_ID|TENANT_ID|FEDERATED_TOKEN_FILE))$'\
     ))",
    "podTemplate.env sets a variable that the operator sets for auth.aws or auth.azure: remove \
     it, or use auth.platform",
);

/// The root, where the name is known: field, rule and message. A claim that other pods mount can
/// never be replaced.
pub(super) const DATA_CLAIMS: (&str, &str, &str) = (
    ".spec.podTemplate",
    "!has(self.spec.podTemplate.volumes) || self.spec.podTemplate.volumes.all(volume, \
     !has(volume.persistentVolumeClaim) || \
     !volume.persistentVolumeClaim.claimName.matches('^data-.+-[0-8]$') || \
     volume.persistentVolumeClaim.claimName.substring(5, \
     volume.persistentVolumeClaim.claimName.size() - 2) != self.metadata.name)",
    "podTemplate.volumes refers to the volume claim of a member, which only that member may use: \
     remove it",
);
