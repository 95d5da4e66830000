# Generated from crates/planner/src/crd.rs by `UPDATE_GOLDENFILES=1 cargo test -p planner definition`.
apiVersion: "apiextensions.k8s.io/v1"
kind: "CustomResourceDefinition"
metadata:
  name: "raftclusters.raft.holdfast.dev"
spec:
  group: "raft.holdfast.dev"
  names:
    categories:
      - "all"
    kind: "RaftCluster"
    plural: "raftclusters"
    shortNames:
      - "raft"
    singular: "raftcluster"
  scope: "Namespaced"
  versions:
    - additionalPrinterColumns:
        - jsonPath: ".status.ready"
          name: "Ready"
          type: "string"
        - jsonPath: ".status.conditions[?(@.type==\"Ready\")].reason"
          name: "Status"
          type: "string"
        - jsonPath: ".status.members[?(@.role==\"Leader\")].name"
          name: "Leader"
          type: "string"
        - jsonPath: ".status.members[?(@.role==\"Leader\")].term"
          name: "Term"
          type: "string"
        - jsonPath: ".status.versions.current"
          name: "Version"
          type: "string"
        - jsonPath: ".status.conditions[?(@.type==\"BackupReady\")].reason"
          name: "Backup"
          type: "string"
        - jsonPath: ".spec.replicas"
          name: "Desired"
          priority: 1
          type: "integer"
        - jsonPath: ".status.quorum.voters"
          name: "Voters"
          priority: 1
          type: "integer"
        - jsonPath: ".status.quorum.learners"
          name: "Learners"
          priority: 1
          type: "integer"
        - jsonPath: ".status.quorum.summary"
          name: "Quorum"
          priority: 1
          type: "string"
        - jsonPath: ".status.operation.type"
          name: "Operation"
          priority: 1
          type: "string"
        - jsonPath: ".status.volumes.desired"
          name: "Storage"
          priority: 1
          type: "string"
        - jsonPath: ".status.backup.restorable"
          name: "Restorable"
          priority: 1
          type: "string"
        - jsonPath: ".metadata.creationTimestamp"
          name: "Age"
          type: "date"
      name: "v1alpha1"
      schema:
        openAPIV3Schema:
          description: "A Holdfast cluster: a replicated key-value store with etcd's API. The operator runs its members, and replaces those that are lost."
          properties:
            spec:
              description: "A Holdfast cluster: a replicated key-value store with etcd's API. The operator runs its members, and replaces those that are lost."
              properties:
                adoption:
                  description: "The etcd StatefulSet that this cluster replaces. `kubectl raft adopt` writes this field. The operator changes only those of etcd's objects that have the label `raft.holdfast.dev/adopted-by` with this cluster's name."
                  properties:
                    copiedAt:
                      description: "When this cluster was created as a copy of etcd. If a volume claim of etcd is newer, it does not hold the data that was copied."
                      format: "date-time"
                      type: "string"
                    domain:
                      default: ""
                      description: "The DNS suffix after that Service's name in etcd's certificate, such as `.shop.svc`."
                      type: "string"
                    headlessService:
                      description: "The headless Service that gives each of etcd's pods its DNS name."
                      maxLength: 63
                      pattern: "^[a-z0-9][-a-z0-9.]*$"
                      type: "string"
                    pods:
                      description: "Names of etcd's pods."
                      items:
                        maxLength: 63
                        pattern: "^[a-z0-9][-a-z0-9.]*$"
                        type: "string"
                      maxItems: 16
                      minItems: 1
                      type: "array"
                    port:
                      description: "etcd's client port."
                      format: "int32"
                      maximum: 65535.0
                      minimum: 1.0
                      type: "integer"
                    portNames:
                      default: []
                      description: "Names of etcd's client port."
                      items:
                        type: "string"
                      type: "array"
                    release:
                      description: "The Helm release that etcd belongs to."
                      type: "string"
                    servicePorts:
                      additionalProperties:
                        format: "int32"
                        type: "integer"
                      default: {}
                      description: "The client port of each Service. It is needed to recreate a Service that was deleted."
                      type: "object"
                    services:
                      default: []
                      description: "The other Services that expose etcd's client port."
                      items:
                        maxLength: 63
                        pattern: "^[a-z0-9][-a-z0-9.]*$"
                        type: "string"
                      type: "array"
                    statefulSet:
                      description: "Name of etcd's StatefulSet."
                      maxLength: 253
                      pattern: "^[a-z0-9][-a-z0-9.]*$"
                      type: "string"
                  required:
                    - "headlessService"
                    - "pods"
                    - "port"
                    - "statefulSet"
                  type: "object"
                approve:
                  description: "Approves a proposed recovery or revert. Set it to `status.proposal.id` or `status.revert.id`. Any other value has no effect."
                  maxLength: 64
                  type: "string"
                  x-kubernetes-validations:
                    - message: "approve is not the ID of a proposal: copy status.proposal.id, such as recover-7c1f9a20"
                      rule: "self.matches('^[a-z]+-[0-9a-f]{8}$')"
                auth:
                  description: "Client authentication with etcd's users and roles. Adding it causes a rolling restart. Afterwards, the certificate in the Secret `NAME-client-tls` works only if a user `NAME` exists. Removing this field does not turn authentication off: set `enabled: false` for that."
                  properties:
                    enabled:
                      default: true
                      description: "Whether clients must authenticate. If true, the operator adds the user `root`, who can manage all other users. `false` turns authentication off, and keeps users and roles."
                      type: "boolean"
                    rootPasswordSecretRef:
                      description: "Password of the user `root`, in a Secret that you provide."
                      properties:
                        key:
                          default: "password"
                          description: "Key of the password in the Secret."
                          maxLength: 253
                          type: "string"
                          x-kubernetes-validations:
                            - message: "rootPasswordSecretRef.key is not a valid key of a Secret: use letters, digits, dots, hyphens and underscores"
                              rule: "self.matches('^[-._a-zA-Z0-9]+$')"
                        name:
                          description: "Name of a Secret in the cluster's namespace that holds the password of the user `root`. Without such a Secret, `root` has no password, and needs a client certificate with the common name `root`."
                          maxLength: 253
                          type: "string"
                          x-kubernetes-validations:
                            - message: "rootPasswordSecretRef.name is not a valid name of a Secret: use a Secret in the cluster's namespace with the password of the user root"
                              rule: "self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')"
                      required:
                        - "name"
                      type: "object"
                  type: "object"
                backup:
                  description: "Continuous backups for point-in-time recovery. Adding or changing this field causes a rolling restart."
                  properties:
                    auth:
                      description: "Credentials for the storage service. Not for `pvc://`."
                      properties:
                        aws:
                          description: "An AWS IAM role that trusts the pods' ServiceAccount. It needs no long-lived keys."
                          properties:
                            roleARN:
                              description: "ARN of the role, such as `arn:aws:iam::111122223333:role/backups`."
                              maxLength: 2048
                              type: "string"
                              x-kubernetes-validations:
                                - message: "roleARN is not the ARN of a role: write it like arn:aws:iam::111122223333:role/backups"
                                  rule: "self.matches('^arn:[-a-z]+:iam::[0-9]{12}:role/[-A-Za-z0-9+=,.@_/]+$')"
                          required:
                            - "roleARN"
                          type: "object"
                        azure:
                          description: "An Azure application that trusts the pods' ServiceAccount. It needs no long-lived keys."
                          properties:
                            clientID:
                              description: "Client ID of the application."
                              maxLength: 64
                              type: "string"
                              x-kubernetes-validations:
                                - message: "clientID and tenantID are IDs of 36 hexadecimal digits and hyphens: copy them from Azure"
                                  rule: "self.matches('^[-0-9a-fA-F]{36}$')"
                            tenantID:
                              description: "Tenant ID of the application."
                              maxLength: 64
                              type: "string"
                              x-kubernetes-validations:
                                - message: "clientID and tenantID are IDs of 36 hexadecimal digits and hyphens: copy them from Azure"
                                  rule: "self.matches('^[-0-9a-fA-F]{36}$')"
                          required:
                            - "clientID"
                            - "tenantID"
                          type: "object"
                        platform:
                          description: "The cloud identity of the pods' ServiceAccount or of their nodes."
                          type: "object"
                        secretRef:
                          description: "A Secret with access keys."
                          properties:
                            name:
                              description: "Name of a Secret in the cluster's namespace. Its entries have the names of the cloud's usual environment variables: `AWS_ACCESS_KEY_ID` and `AWS_SECRET_ACCESS_KEY`, `GOOGLE_SERVICE_ACCOUNT_KEY`, `AZURE_STORAGE_ACCOUNT_KEY` or `AZURE_STORAGE_SAS_TOKEN`."
                              maxLength: 253
                              type: "string"
                              x-kubernetes-validations:
                                - message: "secretRef.name is not a valid name of a Secret: use a Secret in the cluster's namespace with access keys for the storage service"
                                  rule: "self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')"
                          required:
                            - "name"
                          type: "object"
                      type: "object"
                      x-kubernetes-validations:
                        - message: "backup.auth sets none or several of secretRef, aws, azure and platform: keep one of them"
                          rule: "[has(self.secretRef), has(self.aws), has(self.azure), has(self.platform)].filter(given, given).size() == 1"
                    bucketLookup:
                      description: "Where requests to S3 name the bucket."
                      enum:
                        - "Auto"
                        - "Host"
                        - "Path"
                      type: "string"
                    caRef:
                      description: "CA certificate of the storage service, if a private CA has issued its certificate."
                      properties:
                        name:
                          description: "Name of a ConfigMap in the namespace of the cluster, with the key `ca.crt`."
                          maxLength: 253
                          type: "string"
                          x-kubernetes-validations:
                            - message: "caRef.name is not a valid name of a ConfigMap: use a ConfigMap in the cluster's namespace with the key ca.crt"
                              rule: "self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')"
                      required:
                        - "name"
                      type: "object"
                    checksums:
                      description: "Whether uploads carry checksums. Default: true. Set it to `false` if the storage service refuses them. Only for `s3://`."
                      type: "boolean"
                    compression:
                      description: "Compression of backups."
                      enum:
                        - "None"
                        - "Zstd"
                      type: "string"
                    encryptionKeyRef:
                      description: "Key with which members encrypt the backups before they upload them. Without this key, the backups cannot be restored, so keep a copy outside Kubernetes. To rotate it, add the new key as the first line, and keep the old keys below it."
                      properties:
                        key:
                          default: "key"
                          description: "Name of the entry in the Secret."
                          maxLength: 253
                          type: "string"
                          x-kubernetes-validations:
                            - message: "encryptionKeyRef.key is not a valid key of a Secret: use letters, digits, dots, hyphens and underscores"
                              rule: "self.matches('^[-._a-zA-Z0-9]+$')"
                        name:
                          description: "Name of a Secret in the cluster's namespace that holds the encryption key: 32 bytes, in hexadecimal or base64."
                          maxLength: 253
                          type: "string"
                          x-kubernetes-validations:
                            - message: "encryptionKeyRef.name is not a valid name of a Secret: use a Secret in the cluster's namespace with the key that encrypts the backups"
                              rule: "self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')"
                      required:
                        - "name"
                      type: "object"
                    endpoint:
                      description: "URL of the storage service, such as `https://s3.example.com:9000`. Default: the cloud provider's."
                      maxLength: 512
                      type: "string"
                      x-kubernetes-validations:
                        - message: "backup.endpoint is not the address of a storage service: write it like https://s3.example.com:9000"
                          rule: "self.matches('^https?://([-a-zA-Z0-9._]+|[[][0-9a-fA-F:.]+[]])(:[0-9]{1,5})?/?$')"
                    everyHours:
                      default: 6
                      description: "Hours between two full backups. A restore loads a full backup, and replays the changes after it."
                      maximum: 168.0
                      minimum: 1.0
                      type: "integer"
                    keep:
                      default:
                        daily: 0
                        days: 7
                        monthly: 0
                        weekly: 0
                      description: "How long backups are kept."
                      properties:
                        daily:
                          default: 0
                          description: "Number of daily full backups that are kept beyond `days`."
                          maximum: 3660.0
                          minimum: 0.0
                          type: "integer"
                        days:
                          default: 7
                          description: "Window for point-in-time recovery, in days. 0 keeps all backups forever."
                          maximum: 3660.0
                          minimum: 0.0
                          type: "integer"
                        monthly:
                          default: 0
                          description: "Number of monthly full backups that are kept beyond `days`."
                          maximum: 120.0
                          minimum: 0.0
                          type: "integer"
                        weekly:
                          default: 0
                          description: "Number of weekly full backups that are kept beyond `days`."
                          maximum: 520.0
                          minimum: 0.0
                          type: "integer"
                      type: "object"
                    maxLossSeconds:
                      default: 10
                      description: "Recovery point objective (RPO) in seconds: how far the backups may lag behind the cluster."
                      maximum: 3600.0
                      minimum: 2.0
                      type: "integer"
                    region:
                      description: "Region of the bucket. Only for `s3://`."
                      maxLength: 64
                      type: "string"
                      x-kubernetes-validations:
                        - message: "backup.region is not the name of a region: write it like eu-central-1"
                          rule: "self.matches('^[a-z0-9][-a-z0-9]*$')"
                    rehearsal:
                      default: "Weekly"
                      description: "How often a Job rehearses a restore: `Daily`, `Weekly` or `Never`. The Job restores the backups in its own memory and compares all checksums. It needs as much memory as a member, and does not touch the cluster."
                      enum:
                        - "Daily"
                        - "Weekly"
                        - "Never"
                      type: "string"
                    sse:
                      description: "Server-side encryption of S3."
                      enum:
                        - "AES256"
                        - "aws:kms"
                        - "aws:kms:dsse"
                      type: "string"
                    sseKMSKeyID:
                      description: "ID, alias or ARN of the KMS key for `sse: aws:kms` and `aws:kms:dsse`."
                      maxLength: 2048
                      type: "string"
                      x-kubernetes-validations:
                        - message: "backup.sseKMSKeyID is not the ID, alias or ARN of a key: write it like alias/backups"
                          rule: "self.matches('^[-A-Za-z0-9:/_.]+$')"
                    url:
                      description: "Repository for the backups: `s3://BUCKET/PATH`, `gs://BUCKET/PATH`, `az://ACCOUNT/CONTAINER/PATH`, or `pvc://CLAIM/PATH` for a volume that all members can mount. On a volume, PATH is optional, and must already exist. Several clusters can share a repository: each writes to its own directory, `NAMESPACE/NAME`."
                      maxLength: 1024
                      type: "string"
                      x-kubernetes-validations:
                        - message: "backup.url is not a repository URL: write s3://BUCKET/PATH, gs://BUCKET/PATH, az://ACCOUNT/CONTAINER/PATH or pvc://CLAIM/PATH"
                          rule: "self.matches('^(s3|gs|pvc)://[a-z0-9]([-a-z0-9._]*[a-z0-9])?(/[-A-Za-z0-9._=]+)*/?$') || self.matches('^az://[a-z0-9]{3,24}/[a-z0-9]([-a-z0-9]*[a-z0-9])?(/[-A-Za-z0-9._=]+)*/?$')"
                  required:
                    - "url"
                  type: "object"
                  x-kubernetes-validations:
                    - message: "backup.auth is required for s3://, gs:// and az://, and not allowed for pvc://: add or remove it"
                      rule: "self.url.startsWith('pvc://') != has(self.auth)"
                    - message: "backup.auth.aws works only with s3://: use secretRef or platform for other object stores"
                      rule: "!has(self.auth) || !has(self.auth.aws) || self.url.startsWith('s3://')"
                    - message: "backup.auth.azure works only with az://: use secretRef or platform for other object stores"
                      rule: "!has(self.auth) || !has(self.auth.azure) || self.url.startsWith('az://')"
                    - message: "backup.region is only for s3://: remove it"
                      rule: "!has(self.region) || self.url.startsWith('s3://')"
                    - message: "backup.endpoint and backup.caRef are for storage services, and pvc:// is a volume: remove them"
                      rule: "!self.url.startsWith('pvc://') || (!has(self.endpoint) && !has(self.caRef))"
                    - message: "backup.bucketLookup, backup.sse and backup.checksums are only for s3://: remove them"
                      rule: "self.url.startsWith('s3://') || (!has(self.bucketLookup) && !has(self.sse) && !has(self.checksums))"
                    - message: "backup.sseKMSKeyID is set, but backup.sse does not use KMS: set backup.sse to aws:kms or aws:kms:dsse, or remove the key"
                      rule: "!has(self.sseKMSKeyID) || (has(self.sse) && self.sse != 'AES256')"
                clients:
                  description: "Clients that get their own client certificate in a Secret. The operator issues and renews it."
                  items:
                    description: "A client with a certificate of its own."
                    properties:
                      authoritySecretName:
                        description: "Name of an additional Secret whose `tls.crt` holds the CA certificates, in the form that Cluster API reads."
                        maxLength: 253
                        type: "string"
                        x-kubernetes-validations:
                          - message: "the name of a client's Secret is invalid: use lower-case letters, digits, dots and hyphens"
                            rule: "self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')"
                      labels:
                        additionalProperties:
                          maxLength: 63
                          type: "string"
                        description: "Labels of both Secrets."
                        maxProperties: 16
                        type: "object"
                        x-kubernetes-validations:
                          - message: "labels sets a label of the operator (raft.holdfast.dev/*, or name, instance or managed-by of app.kubernetes.io): choose another name"
                            rule: "self.all(key, !key.startsWith('raft.holdfast.dev/') && !(key in ['app.kubernetes.io/name', 'app.kubernetes.io/instance', 'app.kubernetes.io/managed-by']))"
                          - message: "labels contains an invalid label: use names like example.com/team, and values of at most 63 letters, digits, dots, hyphens and underscores"
                            rule: "self.all(key, key.matches('^([a-z0-9]([-a-z0-9.]*[a-z0-9])?/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$') && self[key].matches('^([A-Za-z0-9]([-A-Za-z0-9_.]*[A-Za-z0-9])?)?$'))"
                      name:
                        description: "Common name of the certificate. With `spec.auth`, this is the user that the client acts as."
                        maxLength: 63
                        type: "string"
                        x-kubernetes-validations:
                          - message: "the name of a client is invalid: use lower-case letters, digits, dots and hyphens"
                            rule: "self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')"
                      secretName:
                        description: "Secret for the certificate. The default is `CLUSTER-client-NAME`."
                        maxLength: 253
                        type: "string"
                        x-kubernetes-validations:
                          - message: "the name of a client's Secret is invalid: use lower-case letters, digits, dots and hyphens"
                            rule: "self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')"
                    required:
                      - "name"
                    type: "object"
                  maxItems: 32
                  type: "array"
                  x-kubernetes-list-map-keys:
                    - "name"
                  x-kubernetes-list-type: "map"
                disruptionBudget:
                  default:
                    enabled: true
                  description: "PodDisruptionBudget, which limits evictions so that a quorum remains."
                  properties:
                    enabled:
                      default: true
                      description: "Whether the operator creates a PodDisruptionBudget. It allows as many evictions as leave a quorum. A cluster of one member gets none, because it would block every drain of the node."
                      type: "boolean"
                  type: "object"
                follow:
                  description: "Makes this cluster a standby of another etcd or Holdfast cluster, the source. The standby copies every revision of the source, and takes no writes of its own until you promote it. Can only be set when the cluster is created."
                  properties:
                    endpoints:
                      description: "Client URLs of the source, such as `https://etcd-0.example.com:2379`."
                      items:
                        maxLength: 512
                        type: "string"
                      maxItems: 16
                      type: "array"
                      x-kubernetes-validations:
                        - message: "follow.endpoints is empty: list at least one member of the source"
                          rule: "self.size() > 0"
                        - message: "follow.endpoints contains an invalid client URL: write each with scheme, host and port, like https://etcd-0.example.com:2379"
                          rule: "self.all(url, url.matches('^https?://([-a-zA-Z0-9._]+|[[][0-9a-fA-F:.]+[]]):[0-9]{1,5}$'))"
                    forwardWrites:
                      default: false
                      description: "If true, members forward their clients' writes to the source. Otherwise they refuse writes."
                      type: "boolean"
                    login:
                      description: "User with which this cluster logs in to the source, if the source has authentication on."
                      properties:
                        passwordSecretRef:
                          description: "Password of the user, in a Secret that you provide."
                          properties:
                            key:
                              default: "password"
                              description: "Key of the password in the Secret."
                              maxLength: 253
                              type: "string"
                              x-kubernetes-validations:
                                - message: "passwordSecretRef.key is not a valid key of a Secret: use letters, digits, dots, hyphens and underscores"
                                  rule: "self.matches('^[-._a-zA-Z0-9]+$')"
                            name:
                              description: "Name of a Secret in the namespace of the cluster with the user's password at the source."
                              maxLength: 253
                              type: "string"
                              x-kubernetes-validations:
                                - message: "passwordSecretRef.name is not a valid name of a Secret: use a Secret in the cluster's namespace with the user's password at the source"
                                  rule: "self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')"
                          required:
                            - "name"
                          type: "object"
                        user:
                          default: "root"
                          description: "Name of the user, who needs the role `root` at the source."
                          maxLength: 253
                          type: "string"
                          x-kubernetes-validations:
                            - message: "follow.login.user is empty or contains $(: set it to a user of the source with the role root"
                              rule: "self != '' && !self.contains('$(')"
                      required:
                        - "passwordSecretRef"
                      type: "object"
                    promote:
                      default: false
                      description: "Set it to `true` to promote this cluster: the source stops taking writes, and this cluster starts to take them. Must be `false` when the cluster is created."
                      type: "boolean"
                    sourceLost:
                      default: false
                      description: "Declares the source permanently lost. With `promote: true`, this cluster is then promoted with the data that it has. The source must never start again, or there is a split brain."
                      type: "boolean"
                    tls:
                      description: "TLS of connections to the source."
                      properties:
                        clientCertificate:
                          default: true
                          description: "Whether members present the certificate in `tls.crt`. If `false`, the Secret needs only `ca.crt`."
                          type: "boolean"
                        secretRef:
                          description: "A Secret that you provide."
                          properties:
                            name:
                              description: "Name of a Secret in the namespace of the cluster, with the keys `ca.crt`, `tls.crt` and `tls.key`."
                              maxLength: 253
                              type: "string"
                              x-kubernetes-validations:
                                - message: "secretRef.name is not a valid name of a Secret: use a Secret in the cluster's namespace with the keys ca.crt, tls.crt and tls.key"
                                  rule: "self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')"
                          required:
                            - "name"
                          type: "object"
                      required:
                        - "secretRef"
                      type: "object"
                  required:
                    - "endpoints"
                  type: "object"
                  x-kubernetes-validations:
                    - message: "follow.tls is set, but an entry of follow.endpoints does not begin with https://: correct the entry, or remove follow.tls"
                      rule: "!has(self.tls) || self.endpoints.all(url, url.startsWith('https://'))"
                image:
                  default:
                    pullPolicy: "IfNotPresent"
                    pullSecrets: []
                  description: "Container image of the members."
                  properties:
                    digest:
                      description: "Digest of the image (`sha256:…`), used instead of a tag."
                      maxLength: 128
                      type: "string"
                      x-kubernetes-validations:
                        - message: "image.digest is not sha256: followed by 64 hexadecimal digits: copy it from the registry, or remove it to use spec.version as the tag"
                          rule: "self.matches('^sha256:[0-9a-f]{64}$')"
                    pullPolicy:
                      default: "IfNotPresent"
                      description: "When nodes pull the image."
                      enum:
                        - "Always"
                        - "IfNotPresent"
                        - "Never"
                      type: "string"
                    pullSecrets:
                      default: []
                      items:
                        properties:
                          name:
                            maxLength: 253
                            type: "string"
                        required:
                          - "name"
                        type: "object"
                      maxItems: 8
                      type: "array"
                      x-kubernetes-validations:
                        - message: "image.pullSecrets contains an invalid name of a Secret: write each entry as name: my-registry"
                          rule: "self.all(secret, has(secret.name) && secret.name.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'))"
                    repository:
                      description: "Registry and name of the image, without a tag. The default is `holdfast` in the operator's registry, or the image that `cargo xtask install` has loaded into the nodes."
                      maxLength: 255
                      type: "string"
                      x-kubernetes-validations:
                        - message: "image.repository is not a valid image name: use registry and name in lower-case letters, like registry.example.com/holdfast"
                          rule: "self.matches('^[a-z0-9]([-a-z0-9._/:@]*[a-z0-9])?$')"
                        - message: "image.repository contains a tag or a digest: set spec.version for the tag, and image.digest for the digest"
                          rule: "!self.matches('^.*:[^/]*$') && !self.contains('@')"
                  type: "object"
                inheritedMetadata:
                  description: "Labels and annotations for every object that the operator creates for this cluster, including volume claims and pods. A change causes a rolling restart."
                  properties:
                    annotations:
                      additionalProperties:
                        type: "string"
                      default: {}
                      description: "Annotations, in addition to those of the operator."
                      maxProperties: 16
                      type: "object"
                      x-kubernetes-validations:
                        - message: "annotations contains an invalid name, or one that begins with raft.holdfast.dev/: use names like example.com/team"
                          rule: "self.all(key, !key.startsWith('raft.holdfast.dev/') && key.matches('^([a-z0-9]([-a-z0-9.]*[a-z0-9])?/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'))"
                    labels:
                      additionalProperties:
                        maxLength: 63
                        type: "string"
                      default: {}
                      description: "Labels, in addition to those of the operator."
                      maxProperties: 16
                      type: "object"
                      x-kubernetes-validations:
                        - message: "labels sets a label of the operator (raft.holdfast.dev/*, or name, instance or managed-by of app.kubernetes.io): choose another name"
                          rule: "self.all(key, !key.startsWith('raft.holdfast.dev/') && !(key in ['app.kubernetes.io/name', 'app.kubernetes.io/instance', 'app.kubernetes.io/managed-by']))"
                        - message: "labels contains an invalid label: use names like example.com/team, and values of at most 63 letters, digits, dots, hyphens and underscores"
                          rule: "self.all(key, key.matches('^([a-z0-9]([-a-z0-9.]*[a-z0-9])?/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$') && self[key].matches('^([A-Za-z0-9]([-A-Za-z0-9_.]*[A-Za-z0-9])?)?$'))"
                  type: "object"
                lost:
                  description: "Pods, such as `demo-0`, whose members you declare permanently lost, so that a recovery from a lost majority can go ahead. These members must never start again with their old data, or there can be a split brain. Remove them from the list after the recovery."
                  items:
                    maxLength: 63
                    type: "string"
                  maxItems: 9
                  type: "array"
                networkPolicy:
                  description: "NetworkPolicies that allow the cluster's traffic. Use them in a namespace that denies all traffic by default."
                  properties:
                    enabled:
                      default: false
                      description: "Whether the operator creates NetworkPolicies. They open the client and metrics ports to everybody, and the peer port only to the members. Members and Jobs may connect to DNS, and to the ports of the backup repository and of the source in `spec.follow`."
                      type: "boolean"
                  type: "object"
                paused:
                  default: false
                  description: "If true, the operator neither repairs nor changes the cluster. It still updates the status, and applies `storage.retention.whenDeleted: Retain`."
                  type: "boolean"
                podTemplate:
                  default:
                    metadata:
                      annotations: {}
                      labels: {}
                    nodeSelector: {}
                    tolerations: []
                  description: "Additions to the members' pods: metadata, scheduling, environment variables, volumes and sidecars. The pods of the Jobs for rehearsals and reverts get them too, except for `topologySpreadConstraints`."
                  properties:
                    affinity:
                      properties:
                        nodeAffinity:
                          properties:
                            preferredDuringSchedulingIgnoredDuringExecution:
                              items:
                                properties:
                                  preference:
                                    properties:
                                      matchExpressions:
                                        items:
                                          properties:
                                            key:
                                              type: "string"
                                            operator:
                                              type: "string"
                                            values:
                                              items:
                                                type: "string"
                                              type: "array"
                                          required:
                                            - "key"
                                            - "operator"
                                          type: "object"
                                        type: "array"
                                      matchFields:
                                        items:
                                          properties:
                                            key:
                                              type: "string"
                                            operator:
                                              type: "string"
                                            values:
                                              items:
                                                type: "string"
                                              type: "array"
                                          required:
                                            - "key"
                                            - "operator"
                                          type: "object"
                                        type: "array"
                                    type: "object"
                                  weight:
                                    format: "int32"
                                    type: "integer"
                                required:
                                  - "preference"
                                  - "weight"
                                type: "object"
                              type: "array"
                            requiredDuringSchedulingIgnoredDuringExecution:
                              properties:
                                nodeSelectorTerms:
                                  items:
                                    properties:
                                      matchExpressions:
                                        items:
                                          properties:
                                            key:
                                              type: "string"
                                            operator:
                                              type: "string"
                                            values:
                                              items:
                                                type: "string"
                                              type: "array"
                                          required:
                                            - "key"
                                            - "operator"
                                          type: "object"
                                        type: "array"
                                      matchFields:
                                        items:
                                          properties:
                                            key:
                                              type: "string"
                                            operator:
                                              type: "string"
                                            values:
                                              items:
                                                type: "string"
                                              type: "array"
                                          required:
                                            - "key"
                                            - "operator"
                                          type: "object"
                                        type: "array"
                                    type: "object"
                                  type: "array"
                              required:
                                - "nodeSelectorTerms"
                              type: "object"
                          type: "object"
                        podAffinity:
                          properties:
                            preferredDuringSchedulingIgnoredDuringExecution:
                              items:
                                properties:
                                  podAffinityTerm:
                                    properties:
                                      labelSelector:
                                        properties:
                                          matchExpressions:
                                            items:
                                              properties:
                                                key:
                                                  type: "string"
                                                operator:
                                                  type: "string"
                                                values:
                                                  items:
                                                    type: "string"
                                                  type: "array"
                                              required:
                                                - "key"
                                                - "operator"
                                              type: "object"
                                            type: "array"
                                          matchLabels:
                                            additionalProperties:
                                              type: "string"
                                            type: "object"
                                        type: "object"
                                      matchLabelKeys:
                                        items:
                                          type: "string"
                                        type: "array"
                                      mismatchLabelKeys:
                                        items:
                                          type: "string"
                                        type: "array"
                                      namespaceSelector:
                                        properties:
                                          matchExpressions:
                                            items:
                                              properties:
                                                key:
                                                  type: "string"
                                                operator:
                                                  type: "string"
                                                values:
                                                  items:
                                                    type: "string"
                                                  type: "array"
                                              required:
                                                - "key"
                                                - "operator"
                                              type: "object"
                                            type: "array"
                                          matchLabels:
                                            additionalProperties:
                                              type: "string"
                                            type: "object"
                                        type: "object"
                                      namespaces:
                                        items:
                                          type: "string"
                                        type: "array"
                                      topologyKey:
                                        type: "string"
                                    required:
                                      - "topologyKey"
                                    type: "object"
                                  weight:
                                    format: "int32"
                                    type: "integer"
                                required:
                                  - "podAffinityTerm"
                                  - "weight"
                                type: "object"
                              type: "array"
                            requiredDuringSchedulingIgnoredDuringExecution:
                              items:
                                properties:
                                  labelSelector:
                                    properties:
                                      matchExpressions:
                                        items:
                                          properties:
                                            key:
                                              type: "string"
                                            operator:
                                              type: "string"
                                            values:
                                              items:
                                                type: "string"
                                              type: "array"
                                          required:
                                            - "key"
                                            - "operator"
                                          type: "object"
                                        type: "array"
                                      matchLabels:
                                        additionalProperties:
                                          type: "string"
                                        type: "object"
                                    type: "object"
                                  matchLabelKeys:
                                    items:
                                      type: "string"
                                    type: "array"
                                  mismatchLabelKeys:
                                    items:
                                      type: "string"
                                    type: "array"
                                  namespaceSelector:
                                    properties:
                                      matchExpressions:
                                        items:
                                          properties:
                                            key:
                                              type: "string"
                                            operator:
                                              type: "string"
                                            values:
                                              items:
                                                type: "string"
                                              type: "array"
                                          required:
                                            - "key"
                                            - "operator"
                                          type: "object"
                                        type: "array"
                                      matchLabels:
                                        additionalProperties:
                                          type: "string"
                                        type: "object"
                                    type: "object"
                                  namespaces:
                                    items:
                                      type: "string"
                                    type: "array"
                                  topologyKey:
                                    type: "string"
                                required:
                                  - "topologyKey"
                                type: "object"
                              type: "array"
                          type: "object"
                        podAntiAffinity:
                          properties:
                            preferredDuringSchedulingIgnoredDuringExecution:
                              items:
                                properties:
                                  podAffinityTerm:
                                    properties:
                                      labelSelector:
                                        properties:
                                          matchExpressions:
                                            items:
                                              properties:
                                                key:
                                                  type: "string"
                                                operator:
                                                  type: "string"
                                                values:
                                                  items:
                                                    type: "string"
                                                  type: "array"
                                              required:
                                                - "key"
                                                - "operator"
                                              type: "object"
                                            type: "array"
                                          matchLabels:
                                            additionalProperties:
                                              type: "string"
                                            type: "object"
                                        type: "object"
                                      matchLabelKeys:
                                        items:
                                          type: "string"
                                        type: "array"
                                      mismatchLabelKeys:
                                        items:
                                          type: "string"
                                        type: "array"
                                      namespaceSelector:
                                        properties:
                                          matchExpressions:
                                            items:
                                              properties:
                                                key:
                                                  type: "string"
                                                operator:
                                                  type: "string"
                                                values:
                                                  items:
                                                    type: "string"
                                                  type: "array"
                                              required:
                                                - "key"
                                                - "operator"
                                              type: "object"
                                            type: "array"
                                          matchLabels:
                                            additionalProperties:
                                              type: "string"
                                            type: "object"
                                        type: "object"
                                      namespaces:
                                        items:
                                          type: "string"
                                        type: "array"
                                      topologyKey:
                                        type: "string"
                                    required:
                                      - "topologyKey"
                                    type: "object"
                                  weight:
                                    format: "int32"
                                    type: "integer"
                                required:
                                  - "podAffinityTerm"
                                  - "weight"
                                type: "object"
                              type: "array"
                            requiredDuringSchedulingIgnoredDuringExecution:
                              items:
                                properties:
                                  labelSelector:
                                    properties:
                                      matchExpressions:
                                        items:
                                          properties:
                                            key:
                                              type: "string"
                                            operator:
                                              type: "string"
                                            values:
                                              items:
                                                type: "string"
                                              type: "array"
                                          required:
                                            - "key"
                                            - "operator"
                                          type: "object"
                                        type: "array"
                                      matchLabels:
                                        additionalProperties:
                                          type: "string"
                                        type: "object"
                                    type: "object"
                                  matchLabelKeys:
                                    items:
                                      type: "string"
                                    type: "array"
                                  mismatchLabelKeys:
                                    items:
                                      type: "string"
                                    type: "array"
                                  namespaceSelector:
                                    properties:
                                      matchExpressions:
                                        items:
                                          properties:
                                            key:
                                              type: "string"
                                            operator:
                                              type: "string"
                                            values:
                                              items:
                                                type: "string"
                                              type: "array"
                                          required:
                                            - "key"
                                            - "operator"
                                          type: "object"
                                        type: "array"
                                      matchLabels:
                                        additionalProperties:
                                          type: "string"
                                        type: "object"
                                    type: "object"
                                  namespaces:
                                    items:
                                      type: "string"
                                    type: "array"
                                  topologyKey:
                                    type: "string"
                                required:
                                  - "topologyKey"
                                type: "object"
                              type: "array"
                          type: "object"
                      type: "object"
                    env:
                      description: "Environment variables of Holdfast's container, such as `HTTPS_PROXY` for backups."
                      items:
                        properties:
                          name:
                            maxLength: 253
                            type: "string"
                          value:
                            type: "string"
                          valueFrom:
                            properties:
                              configMapKeyRef:
                                properties:
                                  key:
                                    type: "string"
                                  name:
                                    type: "string"
                                  optional:
                                    type: "boolean"
                                required:
                                  - "key"
                                  - "name"
                                type: "object"
                              fieldRef:
                                properties:
                                  apiVersion:
                                    type: "string"
                                  fieldPath:
                                    type: "string"
                                required:
                                  - "fieldPath"
                                type: "object"
                              resourceFieldRef:
                                properties:
                                  containerName:
                                    type: "string"
                                  divisor:
                                    x-kubernetes-int-or-string: true
                                  resource:
                                    type: "string"
                                required:
                                  - "resource"
                                type: "object"
                              secretKeyRef:
                                properties:
                                  key:
                                    type: "string"
                                  name:
                                    type: "string"
                                  optional:
                                    type: "boolean"
                                required:
                                  - "key"
                                  - "name"
                                type: "object"
                            type: "object"
                        required:
                          - "name"
                        type: "object"
                      maxItems: 64
                      type: "array"
                      x-kubernetes-list-map-keys:
                        - "name"
                      x-kubernetes-list-type: "map"
                      x-kubernetes-validations:
                        - message: "podTemplate.env sets POD_NAME, or a variable that begins with HOLDFAST_, ETCD_ or ETCDCTL_, which would change the operator's settings: use spec.server and its extraArgs"
                          rule: "self.all(variable, !variable.name.matches('^(POD_NAME$|HOLDFAST_|ETCD_|ETCDCTL_)'))"
                    metadata:
                      default:
                        annotations: {}
                        labels: {}
                      description: "Labels and annotations of the pods."
                      properties:
                        annotations:
                          additionalProperties:
                            type: "string"
                          default: {}
                          description: "Annotations, in addition to those of the operator."
                          maxProperties: 16
                          type: "object"
                          x-kubernetes-validations:
                            - message: "podTemplate.metadata.annotations sets an annotation that begins with raft.holdfast.dev/, where the operator stores its own data: choose another name"
                              rule: "self.all(key, !key.startsWith('raft.holdfast.dev/'))"
                            - message: "podTemplate.metadata.annotations contains an invalid name: use names like example.com/team"
                              rule: "self.all(key, key.matches('^([a-z0-9]([-a-z0-9.]*[a-z0-9])?/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'))"
                        labels:
                          additionalProperties:
                            maxLength: 63
                            type: "string"
                          default: {}
                          description: "Labels, in addition to those of the operator."
                          maxProperties: 16
                          type: "object"
                          x-kubernetes-validations:
                            - message: "podTemplate.metadata.labels sets a label that begins with raft.holdfast.dev/ or app.kubernetes.io/, by which the operator finds its pods: choose another name"
                              rule: "self.all(key, !key.startsWith('raft.holdfast.dev/') && !key.startsWith('app.kubernetes.io/'))"
                            - message: "podTemplate.metadata.labels contains an invalid label: use names like example.com/team, and values of at most 63 letters, digits, dots, hyphens and underscores"
                              rule: "self.all(key, key.matches('^([a-z0-9]([-a-z0-9.]*[a-z0-9])?/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$') && self[key].matches('^([A-Za-z0-9]([-A-Za-z0-9_.]*[A-Za-z0-9])?)?$'))"
                      type: "object"
                    nodeSelector:
                      additionalProperties:
                        maxLength: 63
                        type: "string"
                      default: {}
                      description: "Labels that a node must have to run members."
                      maxProperties: 16
                      type: "object"
                      x-kubernetes-validations:
                        - message: "podTemplate.nodeSelector contains an invalid label: kubectl get nodes --show-labels lists the labels of the nodes"
                          rule: "self.all(key, key.matches('^([a-z0-9]([-a-z0-9.]*[a-z0-9])?/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$') && self[key].matches('^([A-Za-z0-9]([-A-Za-z0-9_.]*[A-Za-z0-9])?)?$'))"
                    priorityClassName:
                      description: "PriorityClass of the pods."
                      maxLength: 253
                      type: "string"
                      x-kubernetes-validations:
                        - message: "podTemplate.priorityClassName is not a valid name of a PriorityClass: kubectl get priorityclasses lists the existing ones"
                          rule: "self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')"
                    securityContext:
                      description: "Fields that override the defaults in the pods' security context. `runAsGroup` and `fsGroup` default to the value of `runAsUser`."
                      properties:
                        appArmorProfile:
                          properties:
                            localhostProfile:
                              type: "string"
                            type:
                              type: "string"
                          required:
                            - "type"
                          type: "object"
                        fsGroup:
                          format: "int64"
                          type: "integer"
                        fsGroupChangePolicy:
                          type: "string"
                        runAsGroup:
                          format: "int64"
                          type: "integer"
                        runAsNonRoot:
                          type: "boolean"
                        runAsUser:
                          format: "int64"
                          type: "integer"
                        seLinuxChangePolicy:
                          type: "string"
                        seLinuxOptions:
                          properties:
                            level:
                              type: "string"
                            role:
                              type: "string"
                            type:
                              type: "string"
                            user:
                              type: "string"
                          type: "object"
                        seccompProfile:
                          properties:
                            localhostProfile:
                              type: "string"
                            type:
                              type: "string"
                          required:
                            - "type"
                          type: "object"
                        supplementalGroups:
                          items:
                            format: "int64"
                            type: "integer"
                          type: "array"
                        supplementalGroupsPolicy:
                          type: "string"
                        sysctls:
                          items:
                            properties:
                              name:
                                type: "string"
                              value:
                                type: "string"
                            required:
                              - "name"
                              - "value"
                            type: "object"
                          type: "array"
                        windowsOptions:
                          properties:
                            gmsaCredentialSpec:
                              type: "string"
                            gmsaCredentialSpecName:
                              type: "string"
                            hostProcess:
                              type: "boolean"
                            runAsUserName:
                              type: "string"
                          type: "object"
                      type: "object"
                      x-kubernetes-validations:
                        - message: "securityContext.runAsUser must be positive, or 0 together with runAsNonRoot: false"
                          rule: "!has(self.runAsUser) || self.runAsUser > 0 || (self.runAsUser == 0 && has(self.runAsNonRoot) && !self.runAsNonRoot)"
                    serviceAccountName:
                      description: "ServiceAccount of the pods. Default: one that the operator creates, without any permissions."
                      maxLength: 253
                      type: "string"
                      x-kubernetes-validations:
                        - message: "podTemplate.serviceAccountName is not a valid name of a ServiceAccount: correct it, or remove it and the operator creates an account without rights"
                          rule: "self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')"
                    sidecars:
                      description: "Sidecar containers. They start before Holdfast, stop after it, and can mount `volumes`. A pod is ready only while its sidecars are ready."
                      items:
                        properties:
                          args:
                            items:
                              type: "string"
                            type: "array"
                          command:
                            items:
                              type: "string"
                            type: "array"
                          env:
                            items:
                              properties:
                                name:
                                  type: "string"
                                value:
                                  type: "string"
                                valueFrom:
                                  properties:
                                    configMapKeyRef:
                                      properties:
                                        key:
                                          type: "string"
                                        name:
                                          type: "string"
                                        optional:
                                          type: "boolean"
                                      required:
                                        - "key"
                                        - "name"
                                      type: "object"
                                    fieldRef:
                                      properties:
                                        apiVersion:
                                          type: "string"
                                        fieldPath:
                                          type: "string"
                                      required:
                                        - "fieldPath"
                                      type: "object"
                                    resourceFieldRef:
                                      properties:
                                        containerName:
                                          type: "string"
                                        divisor:
                                          x-kubernetes-int-or-string: true
                                        resource:
                                          type: "string"
                                      required:
                                        - "resource"
                                      type: "object"
                                    secretKeyRef:
                                      properties:
                                        key:
                                          type: "string"
                                        name:
                                          type: "string"
                                        optional:
                                          type: "boolean"
                                      required:
                                        - "key"
                                        - "name"
                                      type: "object"
                                  type: "object"
                              required:
                                - "name"
                              type: "object"
                            type: "array"
                          envFrom:
                            items:
                              properties:
                                configMapRef:
                                  properties:
                                    name:
                                      type: "string"
                                    optional:
                                      type: "boolean"
                                  required:
                                    - "name"
                                  type: "object"
                                prefix:
                                  type: "string"
                                secretRef:
                                  properties:
                                    name:
                                      type: "string"
                                    optional:
                                      type: "boolean"
                                  required:
                                    - "name"
                                  type: "object"
                              type: "object"
                            type: "array"
                          image:
                            type: "string"
                          imagePullPolicy:
                            type: "string"
                          lifecycle:
                            properties:
                              postStart:
                                properties:
                                  exec:
                                    properties:
                                      command:
                                        items:
                                          type: "string"
                                        type: "array"
                                    type: "object"
                                  httpGet:
                                    properties:
                                      host:
                                        type: "string"
                                      httpHeaders:
                                        items:
                                          properties:
                                            name:
                                              type: "string"
                                            value:
                                              type: "string"
                                          required:
                                            - "name"
                                            - "value"
                                          type: "object"
                                        type: "array"
                                      path:
                                        type: "string"
                                      port:
                                        x-kubernetes-int-or-string: true
                                      scheme:
                                        type: "string"
                                    required:
                                      - "port"
                                    type: "object"
                                  sleep:
                                    properties:
                                      seconds:
                                        format: "int64"
                                        type: "integer"
                                    required:
                                      - "seconds"
                                    type: "object"
                                  tcpSocket:
                                    properties:
                                      host:
                                        type: "string"
                                      port:
                                        x-kubernetes-int-or-string: true
                                    required:
                                      - "port"
                                    type: "object"
                                type: "object"
                              preStop:
                                properties:
                                  exec:
                                    properties:
                                      command:
                                        items:
                                          type: "string"
                                        type: "array"
                                    type: "object"
                                  httpGet:
                                    properties:
                                      host:
                                        type: "string"
                                      httpHeaders:
                                        items:
                                          properties:
                                            name:
                                              type: "string"
                                            value:
                                              type: "string"
                                          required:
                                            - "name"
                                            - "value"
                                          type: "object"
                                        type: "array"
                                      path:
                                        type: "string"
                                      port:
                                        x-kubernetes-int-or-string: true
                                      scheme:
                                        type: "string"
                                    required:
                                      - "port"
                                    type: "object"
                                  sleep:
                                    properties:
                                      seconds:
                                        format: "int64"
                                        type: "integer"
                                    required:
                                      - "seconds"
                                    type: "object"
                                  tcpSocket:
                                    properties:
                                      host:
                                        type: "string"
                                      port:
                                        x-kubernetes-int-or-string: true
                                    required:
                                      - "port"
                                    type: "object"
                                type: "object"
                              stopSignal:
                                type: "string"
                            type: "object"
                          livenessProbe:
                            properties:
                              exec:
                                properties:
                                  command:
                                    items:
                                      type: "string"
                                    type: "array"
                                type: "object"
                              failureThreshold:
                                format: "int32"
                                type: "integer"
                              grpc:
                                properties:
                                  port:
                                    format: "int32"
                                    type: "integer"
                                  service:
                                    type: "string"
                                required:
                                  - "port"
                                type: "object"
                              httpGet:
                                properties:
                                  host:
                                    type: "string"
                                  httpHeaders:
                                    items:
                                      properties:
                                        name:
                                          type: "string"
                                        value:
                                          type: "string"
                                      required:
                                        - "name"
                                        - "value"
                                      type: "object"
                                    type: "array"
                                  path:
                                    type: "string"
                                  port:
                                    x-kubernetes-int-or-string: true
                                  scheme:
                                    type: "string"
                                required:
                                  - "port"
                                type: "object"
                              initialDelaySeconds:
                                format: "int32"
                                type: "integer"
                              periodSeconds:
                                format: "int32"
                                type: "integer"
                              successThreshold:
                                format: "int32"
                                type: "integer"
                              tcpSocket:
                                properties:
                                  host:
                                    type: "string"
                                  port:
                                    x-kubernetes-int-or-string: true
                                required:
                                  - "port"
                                type: "object"
                              terminationGracePeriodSeconds:
                                format: "int64"
                                type: "integer"
                              timeoutSeconds:
                                format: "int32"
                                type: "integer"
                            type: "object"
                          name:
                            maxLength: 253
                            type: "string"
                          ports:
                            items:
                              properties:
                                containerPort:
                                  format: "int32"
                                  type: "integer"
                                hostIP:
                                  type: "string"
                                hostPort:
                                  format: "int32"
                                  type: "integer"
                                name:
                                  maxLength: 253
                                  type: "string"
                                protocol:
                                  type: "string"
                              required:
                                - "containerPort"
                              type: "object"
                            maxItems: 16
                            type: "array"
                          readinessProbe:
                            properties:
                              exec:
                                properties:
                                  command:
                                    items:
                                      type: "string"
                                    type: "array"
                                type: "object"
                              failureThreshold:
                                format: "int32"
                                type: "integer"
                              grpc:
                                properties:
                                  port:
                                    format: "int32"
                                    type: "integer"
                                  service:
                                    type: "string"
                                required:
                                  - "port"
                                type: "object"
                              httpGet:
                                properties:
                                  host:
                                    type: "string"
                                  httpHeaders:
                                    items:
                                      properties:
                                        name:
                                          type: "string"
                                        value:
                                          type: "string"
                                      required:
                                        - "name"
                                        - "value"
                                      type: "object"
                                    type: "array"
                                  path:
                                    type: "string"
                                  port:
                                    x-kubernetes-int-or-string: true
                                  scheme:
                                    type: "string"
                                required:
                                  - "port"
                                type: "object"
                              initialDelaySeconds:
                                format: "int32"
                                type: "integer"
                              periodSeconds:
                                format: "int32"
                                type: "integer"
                              successThreshold:
                                format: "int32"
                                type: "integer"
                              tcpSocket:
                                properties:
                                  host:
                                    type: "string"
                                  port:
                                    x-kubernetes-int-or-string: true
                                required:
                                  - "port"
                                type: "object"
                              terminationGracePeriodSeconds:
                                format: "int64"
                                type: "integer"
                              timeoutSeconds:
                                format: "int32"
                                type: "integer"
                            type: "object"
                          resizePolicy:
                            items:
                              properties:
                                resourceName:
                                  type: "string"
                                restartPolicy:
                                  type: "string"
                              required:
                                - "resourceName"
                                - "restartPolicy"
                              type: "object"
                            type: "array"
                          resources:
                            properties:
                              claims:
                                items:
                                  properties:
                                    name:
                                      type: "string"
                                    request:
                                      type: "string"
                                  required:
                                    - "name"
                                  type: "object"
                                type: "array"
                              limits:
                                additionalProperties:
                                  x-kubernetes-int-or-string: true
                                type: "object"
                              requests:
                                additionalProperties:
                                  x-kubernetes-int-or-string: true
                                type: "object"
                            type: "object"
                          restartPolicy:
                            type: "string"
                          securityContext:
                            properties:
                              allowPrivilegeEscalation:
                                type: "boolean"
                              appArmorProfile:
                                properties:
                                  localhostProfile:
                                    type: "string"
                                  type:
                                    type: "string"
                                required:
                                  - "type"
                                type: "object"
                              capabilities:
                                properties:
                                  add:
                                    items:
                                      type: "string"
                                    type: "array"
                                  drop:
                                    items:
                                      type: "string"
                                    type: "array"
                                type: "object"
                              privileged:
                                type: "boolean"
                              procMount:
                                type: "string"
                              readOnlyRootFilesystem:
                                type: "boolean"
                              runAsGroup:
                                format: "int64"
                                type: "integer"
                              runAsNonRoot:
                                type: "boolean"
                              runAsUser:
                                format: "int64"
                                type: "integer"
                              seLinuxOptions:
                                properties:
                                  level:
                                    type: "string"
                                  role:
                                    type: "string"
                                  type:
                                    type: "string"
                                  user:
                                    type: "string"
                                type: "object"
                              seccompProfile:
                                properties:
                                  localhostProfile:
                                    type: "string"
                                  type:
                                    type: "string"
                                required:
                                  - "type"
                                type: "object"
                              windowsOptions:
                                properties:
                                  gmsaCredentialSpec:
                                    type: "string"
                                  gmsaCredentialSpecName:
                                    type: "string"
                                  hostProcess:
                                    type: "boolean"
                                  runAsUserName:
                                    type: "string"
                                type: "object"
                            type: "object"
                          startupProbe:
                            properties:
                              exec:
                                properties:
                                  command:
                                    items:
                                      type: "string"
                                    type: "array"
                                type: "object"
                              failureThreshold:
                                format: "int32"
                                type: "integer"
                              grpc:
                                properties:
                                  port:
                                    format: "int32"
                                    type: "integer"
                                  service:
                                    type: "string"
                                required:
                                  - "port"
                                type: "object"
                              httpGet:
                                properties:
                                  host:
                                    type: "string"
                                  httpHeaders:
                                    items:
                                      properties:
                                        name:
                                          type: "string"
                                        value:
                                          type: "string"
                                      required:
                                        - "name"
                                        - "value"
                                      type: "object"
                                    type: "array"
                                  path:
                                    type: "string"
                                  port:
                                    x-kubernetes-int-or-string: true
                                  scheme:
                                    type: "string"
                                required:
                                  - "port"
                                type: "object"
                              initialDelaySeconds:
                                format: "int32"
                                type: "integer"
                              periodSeconds:
                                format: "int32"
                                type: "integer"
                              successThreshold:
                                format: "int32"
                                type: "integer"
                              tcpSocket:
                                properties:
                                  host:
                                    type: "string"
                                  port:
                                    x-kubernetes-int-or-string: true
                                required:
                                  - "port"
                                type: "object"
                              terminationGracePeriodSeconds:
                                format: "int64"
                                type: "integer"
                              timeoutSeconds:
                                format: "int32"
                                type: "integer"
                            type: "object"
                          stdin:
                            type: "boolean"
                          stdinOnce:
                            type: "boolean"
                          terminationMessagePath:
                            type: "string"
                          terminationMessagePolicy:
                            type: "string"
                          tty:
                            type: "boolean"
                          volumeDevices:
                            items:
                              properties:
                                devicePath:
                                  type: "string"
                                name:
                                  type: "string"
                              required:
                                - "devicePath"
                                - "name"
                              type: "object"
                            type: "array"
                          volumeMounts:
                            items:
                              properties:
                                mountPath:
                                  type: "string"
                                mountPropagation:
                                  type: "string"
                                name:
                                  maxLength: 253
                                  type: "string"
                                readOnly:
                                  type: "boolean"
                                recursiveReadOnly:
                                  type: "string"
                                subPath:
                                  type: "string"
                                subPathExpr:
                                  type: "string"
                              required:
                                - "mountPath"
                                - "name"
                              type: "object"
                            maxItems: 16
                            type: "array"
                          workingDir:
                            type: "string"
                        required:
                          - "name"
                        type: "object"
                      maxItems: 8
                      type: "array"
                      x-kubernetes-list-map-keys:
                        - "name"
                      x-kubernetes-list-type: "map"
                      x-kubernetes-validations:
                        - message: "a sidecar has the name of one of the operator's containers, holdfast and restore: choose another name"
                          rule: "self.all(sidecar, !(sidecar.name in ['holdfast', 'restore']))"
                        - message: "a sidecar has no image, or a restartPolicy other than Always: set image, and remove restartPolicy"
                          rule: "self.all(sidecar, has(sidecar.image) && (!has(sidecar.restartPolicy) || sidecar.restartPolicy == 'Always'))"
                        - message: "a sidecar has a port of the member (2379 to 2381; client, peer or metrics): choose another number and name"
                          rule: "self.all(sidecar, !has(sidecar.ports) || sidecar.ports.all(port, !(port.containerPort in [2379, 2380, 2381]) && !(has(port.name) && port.name in ['client', 'peer', 'metrics'])))"
                    tolerations:
                      default: []
                      items:
                        properties:
                          effect:
                            type: "string"
                          key:
                            type: "string"
                          operator:
                            type: "string"
                          tolerationSeconds:
                            format: "int64"
                            type: "integer"
                          value:
                            type: "string"
                        type: "object"
                      maxItems: 32
                      type: "array"
                    topologySpreadConstraints:
                      items:
                        properties:
                          labelSelector:
                            properties:
                              matchExpressions:
                                items:
                                  properties:
                                    key:
                                      type: "string"
                                    operator:
                                      type: "string"
                                    values:
                                      items:
                                        type: "string"
                                      type: "array"
                                  required:
                                    - "key"
                                    - "operator"
                                  type: "object"
                                type: "array"
                              matchLabels:
                                additionalProperties:
                                  type: "string"
                                type: "object"
                            type: "object"
                          matchLabelKeys:
                            items:
                              type: "string"
                            type: "array"
                          maxSkew:
                            format: "int32"
                            type: "integer"
                          minDomains:
                            format: "int32"
                            type: "integer"
                          nodeAffinityPolicy:
                            type: "string"
                          nodeTaintsPolicy:
                            type: "string"
                          topologyKey:
                            type: "string"
                          whenUnsatisfiable:
                            type: "string"
                        required:
                          - "maxSkew"
                          - "topologyKey"
                          - "whenUnsatisfiable"
                        type: "object"
                      maxItems: 8
                      type: "array"
                    volumeMounts:
                      description: "Where Holdfast's container mounts `volumes`."
                      items:
                        properties:
                          mountPath:
                            maxLength: 253
                            type: "string"
                          mountPropagation:
                            type: "string"
                          name:
                            maxLength: 253
                            type: "string"
                          readOnly:
                            type: "boolean"
                          recursiveReadOnly:
                            type: "string"
                          subPath:
                            type: "string"
                          subPathExpr:
                            type: "string"
                        required:
                          - "mountPath"
                          - "name"
                        type: "object"
                      maxItems: 16
                      type: "array"
                      x-kubernetes-list-map-keys:
                        - "mountPath"
                      x-kubernetes-list-type: "map"
                      x-kubernetes-validations:
                        - message: "a mountPath in podTemplate.volumeMounts is not a plain absolute path: write it like /mnt/files"
                          rule: "self.all(mount, mount.mountPath.startsWith('/') && !mount.mountPath.matches('//|/[.]{1,2}(/|$)'))"
                        - message: "a mountPath in podTemplate.volumeMounts would hide the holdfast binary, its data, its certificates or system files: choose a path like /mnt/files"
                          rule: "self.all(mount, !mount.mountPath.matches('^/((etc|var|var/lib|tmp)/?)?$|^/(holdfast|etc/holdfast|var/lib/holdfast(-backups)?|dev|proc|sys)(/|$)'))"
                    volumes:
                      description: "Additional volumes of the pods, for `volumeMounts` and `sidecars`."
                      items:
                        properties:
                          awsElasticBlockStore:
                            properties:
                              fsType:
                                type: "string"
                              partition:
                                format: "int32"
                                type: "integer"
                              readOnly:
                                type: "boolean"
                              volumeID:
                                type: "string"
                            required:
                              - "volumeID"
                            type: "object"
                          azureDisk:
                            properties:
                              cachingMode:
                                type: "string"
                              diskName:
                                type: "string"
                              diskURI:
                                type: "string"
                              fsType:
                                type: "string"
                              kind:
                                type: "string"
                              readOnly:
                                type: "boolean"
                            required:
                              - "diskName"
                              - "diskURI"
                            type: "object"
                          azureFile:
                            properties:
                              readOnly:
                                type: "boolean"
                              secretName:
                                type: "string"
                              shareName:
                                type: "string"
                            required:
                              - "secretName"
                              - "shareName"
                            type: "object"
                          cephfs:
                            properties:
                              monitors:
                                items:
                                  type: "string"
                                type: "array"
                              path:
                                type: "string"
                              readOnly:
                                type: "boolean"
                              secretFile:
                                type: "string"
                              secretRef:
                                properties:
                                  name:
                                    type: "string"
                                required:
                                  - "name"
                                type: "object"
                              user:
                                type: "string"
                            required:
                              - "monitors"
                            type: "object"
                          cinder:
                            properties:
                              fsType:
                                type: "string"
                              readOnly:
                                type: "boolean"
                              secretRef:
                                properties:
                                  name:
                                    type: "string"
                                required:
                                  - "name"
                                type: "object"
                              volumeID:
                                type: "string"
                            required:
                              - "volumeID"
                            type: "object"
                          configMap:
                            properties:
                              defaultMode:
                                format: "int32"
                                type: "integer"
                              items:
                                items:
                                  properties:
                                    key:
                                      type: "string"
                                    mode:
                                      format: "int32"
                                      type: "integer"
                                    path:
                                      type: "string"
                                  required:
                                    - "key"
                                    - "path"
                                  type: "object"
                                type: "array"
                              name:
                                type: "string"
                              optional:
                                type: "boolean"
                            required:
                              - "name"
                            type: "object"
                          csi:
                            properties:
                              driver:
                                type: "string"
                              fsType:
                                type: "string"
                              nodePublishSecretRef:
                                properties:
                                  name:
                                    type: "string"
                                required:
                                  - "name"
                                type: "object"
                              readOnly:
                                type: "boolean"
                              volumeAttributes:
                                additionalProperties:
                                  type: "string"
                                type: "object"
                            required:
                              - "driver"
                            type: "object"
                          downwardAPI:
                            properties:
                              defaultMode:
                                format: "int32"
                                type: "integer"
                              items:
                                items:
                                  properties:
                                    fieldRef:
                                      properties:
                                        apiVersion:
                                          type: "string"
                                        fieldPath:
                                          type: "string"
                                      required:
                                        - "fieldPath"
                                      type: "object"
                                    mode:
                                      format: "int32"
                                      type: "integer"
                                    path:
                                      type: "string"
                                    resourceFieldRef:
                                      properties:
                                        containerName:
                                          type: "string"
                                        divisor:
                                          x-kubernetes-int-or-string: true
                                        resource:
                                          type: "string"
                                      required:
                                        - "resource"
                                      type: "object"
                                  required:
                                    - "path"
                                  type: "object"
                                type: "array"
                            type: "object"
                          emptyDir:
                            properties:
                              medium:
                                type: "string"
                              sizeLimit:
                                x-kubernetes-int-or-string: true
                            type: "object"
                          ephemeral:
                            properties:
                              volumeClaimTemplate:
                                properties:
                                  metadata:
                                    properties:
                                      annotations:
                                        additionalProperties:
                                          type: "string"
                                        type: "object"
                                      creationTimestamp:
                                        format: "date-time"
                                        type: "string"
                                      deletionGracePeriodSeconds:
                                        format: "int64"
                                        type: "integer"
                                      deletionTimestamp:
                                        format: "date-time"
                                        type: "string"
                                      finalizers:
                                        items:
                                          type: "string"
                                        type: "array"
                                      generateName:
                                        type: "string"
                                      generation:
                                        format: "int64"
                                        type: "integer"
                                      labels:
                                        additionalProperties:
                                          type: "string"
                                        type: "object"
                                      managedFields:
                                        items:
                                          properties:
                                            apiVersion:
                                              type: "string"
                                            fieldsType:
                                              type: "string"
                                            fieldsV1:
                                              type: "object"
                                            manager:
                                              type: "string"
                                            operation:
                                              type: "string"
                                            subresource:
                                              type: "string"
                                            time:
                                              format: "date-time"
                                              type: "string"
                                          type: "object"
                                        type: "array"
                                      name:
                                        type: "string"
                                      namespace:
                                        type: "string"
                                      ownerReferences:
                                        items:
                                          properties:
                                            apiVersion:
                                              type: "string"
                                            blockOwnerDeletion:
                                              type: "boolean"
                                            controller:
                                              type: "boolean"
                                            kind:
                                              type: "string"
                                            name:
                                              type: "string"
                                            uid:
                                              type: "string"
                                          required:
                                            - "apiVersion"
                                            - "kind"
                                            - "name"
                                            - "uid"
                                          type: "object"
                                        type: "array"
                                      resourceVersion:
                                        type: "string"
                                      selfLink:
                                        type: "string"
                                      uid:
                                        type: "string"
                                    type: "object"
                                  spec:
                                    properties:
                                      accessModes:
                                        items:
                                          type: "string"
                                        type: "array"
                                      dataSource:
                                        properties:
                                          apiGroup:
                                            type: "string"
                                          kind:
                                            type: "string"
                                          name:
                                            type: "string"
                                        required:
                                          - "kind"
                                          - "name"
                                        type: "object"
                                      dataSourceRef:
                                        properties:
                                          apiGroup:
                                            type: "string"
                                          kind:
                                            type: "string"
                                          name:
                                            type: "string"
                                          namespace:
                                            type: "string"
                                        required:
                                          - "kind"
                                          - "name"
                                        type: "object"
                                      resources:
                                        properties:
                                          limits:
                                            additionalProperties:
                                              x-kubernetes-int-or-string: true
                                            type: "object"
                                          requests:
                                            additionalProperties:
                                              x-kubernetes-int-or-string: true
                                            type: "object"
                                        type: "object"
                                      selector:
                                        properties:
                                          matchExpressions:
                                            items:
                                              properties:
                                                key:
                                                  type: "string"
                                                operator:
                                                  type: "string"
                                                values:
                                                  items:
                                                    type: "string"
                                                  type: "array"
                                              required:
                                                - "key"
                                                - "operator"
                                              type: "object"
                                            type: "array"
                                          matchLabels:
                                            additionalProperties:
                                              type: "string"
                                            type: "object"
                                        type: "object"
                                      storageClassName:
                                        type: "string"
                                      volumeAttributesClassName:
                                        type: "string"
                                      volumeMode:
                                        type: "string"
                                      volumeName:
                                        type: "string"
                                    type: "object"
                                required:
                                  - "spec"
                                type: "object"
                            type: "object"
                          fc:
                            properties:
                              fsType:
                                type: "string"
                              lun:
                                format: "int32"
                                type: "integer"
                              readOnly:
                                type: "boolean"
                              targetWWNs:
                                items:
                                  type: "string"
                                type: "array"
                              wwids:
                                items:
                                  type: "string"
                                type: "array"
                            type: "object"
                          flexVolume:
                            properties:
                              driver:
                                type: "string"
                              fsType:
                                type: "string"
                              options:
                                additionalProperties:
                                  type: "string"
                                type: "object"
                              readOnly:
                                type: "boolean"
                              secretRef:
                                properties:
                                  name:
                                    type: "string"
                                required:
                                  - "name"
                                type: "object"
                            required:
                              - "driver"
                            type: "object"
                          flocker:
                            properties:
                              datasetName:
                                type: "string"
                              datasetUUID:
                                type: "string"
                            type: "object"
                          gcePersistentDisk:
                            properties:
                              fsType:
                                type: "string"
                              partition:
                                format: "int32"
                                type: "integer"
                              pdName:
                                type: "string"
                              readOnly:
                                type: "boolean"
                            required:
                              - "pdName"
                            type: "object"
                          gitRepo:
                            properties:
                              directory:
                                type: "string"
                              repository:
                                type: "string"
                              revision:
                                type: "string"
                            required:
                              - "repository"
                            type: "object"
                          glusterfs:
                            properties:
                              endpoints:
                                type: "string"
                              path:
                                type: "string"
                              readOnly:
                                type: "boolean"
                            required:
                              - "endpoints"
                              - "path"
                            type: "object"
                          hostPath:
                            properties:
                              path:
                                type: "string"
                              type:
                                type: "string"
                            required:
                              - "path"
                            type: "object"
                          image:
                            properties:
                              pullPolicy:
                                type: "string"
                              reference:
                                type: "string"
                            type: "object"
                          iscsi:
                            properties:
                              chapAuthDiscovery:
                                type: "boolean"
                              chapAuthSession:
                                type: "boolean"
                              fsType:
                                type: "string"
                              initiatorName:
                                type: "string"
                              iqn:
                                type: "string"
                              iscsiInterface:
                                type: "string"
                              lun:
                                format: "int32"
                                type: "integer"
                              portals:
                                items:
                                  type: "string"
                                type: "array"
                              readOnly:
                                type: "boolean"
                              secretRef:
                                properties:
                                  name:
                                    type: "string"
                                required:
                                  - "name"
                                type: "object"
                              targetPortal:
                                type: "string"
                            required:
                              - "iqn"
                              - "lun"
                              - "targetPortal"
                            type: "object"
                          name:
                            maxLength: 253
                            type: "string"
                          nfs:
                            properties:
                              path:
                                type: "string"
                              readOnly:
                                type: "boolean"
                              server:
                                type: "string"
                            required:
                              - "path"
                              - "server"
                            type: "object"
                          persistentVolumeClaim:
                            properties:
                              claimName:
                                maxLength: 253
                                type: "string"
                              readOnly:
                                type: "boolean"
                            required:
                              - "claimName"
                            type: "object"
                          photonPersistentDisk:
                            properties:
                              fsType:
                                type: "string"
                              pdID:
                                type: "string"
                            required:
                              - "pdID"
                            type: "object"
                          portworxVolume:
                            properties:
                              fsType:
                                type: "string"
                              readOnly:
                                type: "boolean"
                              volumeID:
                                type: "string"
                            required:
                              - "volumeID"
                            type: "object"
                          projected:
                            properties:
                              defaultMode:
                                format: "int32"
                                type: "integer"
                              sources:
                                items:
                                  properties:
                                    clusterTrustBundle:
                                      properties:
                                        labelSelector:
                                          properties:
                                            matchExpressions:
                                              items:
                                                properties:
                                                  key:
                                                    type: "string"
                                                  operator:
                                                    type: "string"
                                                  values:
                                                    items:
                                                      type: "string"
                                                    type: "array"
                                                required:
                                                  - "key"
                                                  - "operator"
                                                type: "object"
                                              type: "array"
                                            matchLabels:
                                              additionalProperties:
                                                type: "string"
                                              type: "object"
                                          type: "object"
                                        name:
                                          type: "string"
                                        optional:
                                          type: "boolean"
                                        path:
                                          type: "string"
                                        signerName:
                                          type: "string"
                                      required:
                                        - "path"
                                      type: "object"
                                    configMap:
                                      properties:
                                        items:
                                          items:
                                            properties:
                                              key:
                                                type: "string"
                                              mode:
                                                format: "int32"
                                                type: "integer"
                                              path:
                                                type: "string"
                                            required:
                                              - "key"
                                              - "path"
                                            type: "object"
                                          type: "array"
                                        name:
                                          type: "string"
                                        optional:
                                          type: "boolean"
                                      required:
                                        - "name"
                                      type: "object"
                                    downwardAPI:
                                      properties:
                                        items:
                                          items:
                                            properties:
                                              fieldRef:
                                                properties:
                                                  apiVersion:
                                                    type: "string"
                                                  fieldPath:
                                                    type: "string"
                                                required:
                                                  - "fieldPath"
                                                type: "object"
                                              mode:
                                                format: "int32"
                                                type: "integer"
                                              path:
                                                type: "string"
                                              resourceFieldRef:
                                                properties:
                                                  containerName:
                                                    type: "string"
                                                  divisor:
                                                    x-kubernetes-int-or-string: true
                                                  resource:
                                                    type: "string"
                                                required:
                                                  - "resource"
                                                type: "object"
                                            required:
                                              - "path"
                                            type: "object"
                                          type: "array"
                                      type: "object"
                                    secret:
                                      properties:
                                        items:
                                          items:
                                            properties:
                                              key:
                                                type: "string"
                                              mode:
                                                format: "int32"
                                                type: "integer"
                                              path:
                                                type: "string"
                                            required:
                                              - "key"
                                              - "path"
                                            type: "object"
                                          type: "array"
                                        name:
                                          type: "string"
                                        optional:
                                          type: "boolean"
                                      required:
                                        - "name"
                                      type: "object"
                                    serviceAccountToken:
                                      properties:
                                        audience:
                                          type: "string"
                                        expirationSeconds:
                                          format: "int64"
                                          type: "integer"
                                        path:
                                          type: "string"
                                      required:
                                        - "path"
                                      type: "object"
                                  type: "object"
                                type: "array"
                            type: "object"
                          quobyte:
                            properties:
                              group:
                                type: "string"
                              readOnly:
                                type: "boolean"
                              registry:
                                type: "string"
                              tenant:
                                type: "string"
                              user:
                                type: "string"
                              volume:
                                type: "string"
                            required:
                              - "registry"
                              - "volume"
                            type: "object"
                          rbd:
                            properties:
                              fsType:
                                type: "string"
                              image:
                                type: "string"
                              keyring:
                                type: "string"
                              monitors:
                                items:
                                  type: "string"
                                type: "array"
                              pool:
                                type: "string"
                              readOnly:
                                type: "boolean"
                              secretRef:
                                properties:
                                  name:
                                    type: "string"
                                required:
                                  - "name"
                                type: "object"
                              user:
                                type: "string"
                            required:
                              - "image"
                              - "monitors"
                            type: "object"
                          scaleIO:
                            properties:
                              fsType:
                                type: "string"
                              gateway:
                                type: "string"
                              protectionDomain:
                                type: "string"
                              readOnly:
                                type: "boolean"
                              secretRef:
                                properties:
                                  name:
                                    type: "string"
                                required:
                                  - "name"
                                type: "object"
                              sslEnabled:
                                type: "boolean"
                              storageMode:
                                type: "string"
                              storagePool:
                                type: "string"
                              system:
                                type: "string"
                              volumeName:
                                type: "string"
                            required:
                              - "gateway"
                              - "secretRef"
                              - "system"
                            type: "object"
                          secret:
                            properties:
                              defaultMode:
                                format: "int32"
                                type: "integer"
                              items:
                                items:
                                  properties:
                                    key:
                                      type: "string"
                                    mode:
                                      format: "int32"
                                      type: "integer"
                                    path:
                                      type: "string"
                                  required:
                                    - "key"
                                    - "path"
                                  type: "object"
                                type: "array"
                              optional:
                                type: "boolean"
                              secretName:
                                type: "string"
                            type: "object"
                          storageos:
                            properties:
                              fsType:
                                type: "string"
                              readOnly:
                                type: "boolean"
                              secretRef:
                                properties:
                                  name:
                                    type: "string"
                                required:
                                  - "name"
                                type: "object"
                              volumeName:
                                type: "string"
                              volumeNamespace:
                                type: "string"
                            type: "object"
                          vsphereVolume:
                            properties:
                              fsType:
                                type: "string"
                              storagePolicyID:
                                type: "string"
                              storagePolicyName:
                                type: "string"
                              volumePath:
                                type: "string"
                            required:
                              - "volumePath"
                            type: "object"
                        required:
                          - "name"
                        type: "object"
                      maxItems: 16
                      type: "array"
                      x-kubernetes-list-map-keys:
                        - "name"
                      x-kubernetes-list-type: "map"
                      x-kubernetes-validations:
                        - message: "podTemplate.volumes has a name of the operator's volumes (data, client-tls, peer-tls, operator-token, follow, scratch, backups, backup-ca, -encryption, -keys or -token, holdfast-*): choose another name"
                          rule: "self.all(volume, !volume.name.matches('^(data|client-tls|peer-tls|operator-token|follow|scratch|backups|backup-(ca|encryption|keys|token)|holdfast-.*)$'))"
                  type: "object"
                  x-kubernetes-validations:
                    - message: "podTemplate.volumeMounts refers to a volume that is not in podTemplate.volumes: add it there"
                      rule: "!has(self.volumeMounts) || self.volumeMounts.all(mount, has(self.volumes) && self.volumes.exists(volume, volume.name == mount.name))"
                    - message: "a sidecar mounts a volume that is not in podTemplate.volumes, and the operator's volumes are only for Holdfast: add a volume of your own"
                      rule: "!has(self.sidecars) || self.sidecars.all(sidecar, !has(sidecar.volumeMounts) || sidecar.volumeMounts.all(mount, has(self.volumes) && self.volumes.exists(volume, volume.name == mount.name)))"
                progressDeadlineSeconds:
                  default: 600
                  description: "Seconds after which an unfinished operation is reported as stalled."
                  maximum: 86400.0
                  minimum: 30.0
                  type: "integer"
                protectMembership:
                  description: "If true, adding or removing members requires the operator's token, which `kubectl raft ctl` also uses. Defaults to true after an adoption. A change causes a rolling restart. Needs version 0.4.0."
                  type: "boolean"
                repair:
                  default:
                    enabled: true
                    replaceAfterSeconds: 600
                  description: "When the operator replaces a lost member."
                  properties:
                    enabled:
                      default: true
                      description: "Whether the operator replaces members whose volume or node is lost, or whose data is damaged."
                      type: "boolean"
                    replaceAfterSeconds:
                      default: 600
                      description: "Seconds for which such a member may be missing before the operator replaces it."
                      maximum: 604800.0
                      minimum: 10.0
                      type: "integer"
                  type: "object"
                replicas:
                  default: 3
                  description: "Number of members: 1, 3, 5, 7 or 9. 0 hibernates the cluster: the pods are deleted, and the volumes are kept."
                  minimum: 0.0
                  type: "integer"
                  x-kubernetes-validations:
                    - message: "replicas is even: one member less tolerates as many failures and is faster; set it to 1, 3, 5, 7 or 9, or to 0 to hibernate"
                      rule: "self % 2 != 0 || self == 0"
                    - message: "replicas is more than 9: every write waits for a majority, so more members are slower and hardly safer; set it to 9 or less"
                      rule: "self <= 9"
                resources:
                  default:
                    limits:
                      memory: "4Gi"
                    requests:
                      cpu: "250m"
                      memory: "512Mi"
                  properties:
                    limits:
                      additionalProperties:
                        maxLength: 20
                        x-kubernetes-int-or-string: true
                      maxProperties: 8
                      type: "object"
                    requests:
                      additionalProperties:
                        maxLength: 20
                        x-kubernetes-int-or-string: true
                      maxProperties: 8
                      type: "object"
                  type: "object"
                  x-kubernetes-validations:
                    - message: "resources contains a value that is not a quantity: use values like 500m for cpu and 1Gi for memory"
                      rule: "!has(self.requests) || self.requests.all(name, isQuantity(string(self.requests[name])))"
                    - message: "resources contains a value that is not a quantity: use values like 500m for cpu and 1Gi for memory"
                      rule: "!has(self.limits) || self.limits.all(name, isQuantity(string(self.limits[name])))"
                    - message: "resources.requests exceeds resources.limits, so Kubernetes would refuse the pods: raise the limit or lower the request"
                      rule: "!has(self.requests) || !has(self.limits) || ['cpu', 'memory', 'ephemeral-storage'].all(name, !(name in self.requests) || !(name in self.limits) || !isQuantity(string(self.requests[name])) || !isQuantity(string(self.limits[name])) || quantity(string(self.requests[name])).compareTo(quantity(string(self.limits[name]))) <= 0)"
                restore:
                  description: "The backup to restore when this cluster is created without existing volumes. `{}` restores the latest backup of the cluster with this namespace and name, or starts an empty cluster if there is none. Keep `restore: {}` in the manifest: applying it again then restores a lost cluster."
                  properties:
                    acceptLoss:
                      description: "If backup files are missing or damaged, restore the last intact point in time before the requested one. If false, the cluster does not start in that case, and the condition `Restored` reports that point in time."
                      type: "boolean"
                    backup:
                      description: "Named backup to restore, instead of a time: the name of a RaftBackup, or a name that `kubectl raft backups` lists. If the RaftBackup exists, the backup is read from the repository that holds it, even if `spec.backup.url` is another one."
                      maxLength: 80
                      type: "string"
                      x-kubernetes-validations:
                        - message: "restore.backup is not the name of a RaftBackup: kubectl get raftbackups lists them"
                          rule: "self.matches('^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$')"
                    cluster:
                      description: "Name of the RaftCluster whose backups are restored. It need not exist any more. Default: the cluster of the RaftBackup in `backup`, or else this cluster's own name."
                      maxLength: 40
                      type: "string"
                      x-kubernetes-validations:
                        - message: "restore.cluster or restore.namespace is not a valid name: use the name and the namespace of a RaftCluster"
                          rule: "self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?$')"
                    clusterID:
                      description: "Selects the backups by their cluster ID in hexadecimal, instead of by `history`."
                      maxLength: 16
                      type: "string"
                      x-kubernetes-validations:
                        - message: "restore.clusterID is not a cluster ID in hexadecimal: `holdfast backup status` lists them"
                          rule: "self.matches('^[0-9a-f]{1,16}$')"
                    history:
                      description: "ID of the lineage to restore, in hexadecimal. Needed only if unrelated clusters have backed up under the same name. The condition `Restored` then lists their IDs."
                      maxLength: 16
                      type: "string"
                      x-kubernetes-validations:
                        - message: "restore.history is not the ID of a lineage in hexadecimal: copy it from the condition Restored, or from `holdfast backup status`"
                          rule: "self.matches('^[0-9a-f]{1,16}$') && !self.matches('^0+$')"
                    namespace:
                      description: "Namespace of the RaftCluster whose backups are restored. Default: this cluster's namespace."
                      maxLength: 63
                      type: "string"
                      x-kubernetes-validations:
                        - message: "restore.cluster or restore.namespace is not a valid name: use the name and the namespace of a RaftCluster"
                          rule: "self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?$')"
                    repository:
                      description: "Repository to restore from, instead of the one in `spec.backup`. Nothing is written to it, and only an init container gets its credentials."
                      properties:
                        auth:
                          description: "Credentials for the storage service. Permissions to list and to read are enough."
                          properties:
                            aws:
                              description: "An AWS IAM role that trusts the pods' ServiceAccount. It needs no long-lived keys."
                              properties:
                                roleARN:
                                  description: "ARN of the role, such as `arn:aws:iam::111122223333:role/backups`."
                                  maxLength: 2048
                                  type: "string"
                                  x-kubernetes-validations:
                                    - message: "roleARN is not the ARN of a role: write it like arn:aws:iam::111122223333:role/backups"
                                      rule: "self.matches('^arn:[-a-z]+:iam::[0-9]{12}:role/[-A-Za-z0-9+=,.@_/]+$')"
                              required:
                                - "roleARN"
                              type: "object"
                            azure:
                              description: "An Azure application that trusts the pods' ServiceAccount. It needs no long-lived keys."
                              properties:
                                clientID:
                                  description: "Client ID of the application."
                                  maxLength: 64
                                  type: "string"
                                  x-kubernetes-validations:
                                    - message: "clientID and tenantID are IDs of 36 hexadecimal digits and hyphens: copy them from Azure"
                                      rule: "self.matches('^[-0-9a-fA-F]{36}$')"
                                tenantID:
                                  description: "Tenant ID of the application."
                                  maxLength: 64
                                  type: "string"
                                  x-kubernetes-validations:
                                    - message: "clientID and tenantID are IDs of 36 hexadecimal digits and hyphens: copy them from Azure"
                                      rule: "self.matches('^[-0-9a-fA-F]{36}$')"
                              required:
                                - "clientID"
                                - "tenantID"
                              type: "object"
                            platform:
                              description: "The cloud identity of the pods' ServiceAccount or of their nodes."
                              type: "object"
                            secretRef:
                              description: "A Secret with access keys."
                              properties:
                                name:
                                  description: "Name of a Secret in the cluster's namespace. Its entries have the names of the cloud's usual environment variables: `AWS_ACCESS_KEY_ID` and `AWS_SECRET_ACCESS_KEY`, `GOOGLE_SERVICE_ACCOUNT_KEY`, `AZURE_STORAGE_ACCOUNT_KEY` or `AZURE_STORAGE_SAS_TOKEN`."
                                  maxLength: 253
                                  type: "string"
                                  x-kubernetes-validations:
                                    - message: "secretRef.name is not a valid name of a Secret: use a Secret in the cluster's namespace with access keys for the storage service"
                                      rule: "self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')"
                              required:
                                - "name"
                              type: "object"
                          type: "object"
                          x-kubernetes-validations:
                            - message: "backup.auth sets none or several of secretRef, aws, azure and platform: keep one of them"
                              rule: "[has(self.secretRef), has(self.aws), has(self.azure), has(self.platform)].filter(given, given).size() == 1"
                        bucketLookup:
                          description: "Where requests to S3 name the bucket."
                          enum:
                            - "Auto"
                            - "Host"
                            - "Path"
                          type: "string"
                        caRef:
                          description: "CA certificate of the storage service, if a private CA has issued its certificate."
                          properties:
                            name:
                              description: "Name of a ConfigMap in the namespace of the cluster, with the key `ca.crt`."
                              maxLength: 253
                              type: "string"
                              x-kubernetes-validations:
                                - message: "caRef.name is not a valid name of a ConfigMap: use a ConfigMap in the cluster's namespace with the key ca.crt"
                                  rule: "self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')"
                          required:
                            - "name"
                          type: "object"
                        encryptionKeyRef:
                          description: "Key with which the backups are encrypted."
                          properties:
                            key:
                              default: "key"
                              description: "Name of the entry in the Secret."
                              maxLength: 253
                              type: "string"
                              x-kubernetes-validations:
                                - message: "encryptionKeyRef.key is not a valid key of a Secret: use letters, digits, dots, hyphens and underscores"
                                  rule: "self.matches('^[-._a-zA-Z0-9]+$')"
                            name:
                              description: "Name of a Secret in the cluster's namespace that holds the encryption key: 32 bytes, in hexadecimal or base64."
                              maxLength: 253
                              type: "string"
                              x-kubernetes-validations:
                                - message: "encryptionKeyRef.name is not a valid name of a Secret: use a Secret in the cluster's namespace with the key that encrypts the backups"
                                  rule: "self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')"
                          required:
                            - "name"
                          type: "object"
                        endpoint:
                          description: "URL of the storage service. Default: the cloud provider's."
                          maxLength: 512
                          type: "string"
                          x-kubernetes-validations:
                            - message: "backup.endpoint is not the address of a storage service: write it like https://s3.example.com:9000"
                              rule: "self.matches('^https?://([-a-zA-Z0-9._]+|[[][0-9a-fA-F:.]+[]])(:[0-9]{1,5})?/?$')"
                        region:
                          description: "Region of the bucket. Only for `s3://`."
                          maxLength: 64
                          type: "string"
                          x-kubernetes-validations:
                            - message: "backup.region is not the name of a region: write it like eu-central-1"
                              rule: "self.matches('^[a-z0-9][-a-z0-9]*$')"
                        url:
                          description: "URL of the repository, as in `spec.backup.url` of the cluster that wrote it."
                          maxLength: 1024
                          type: "string"
                          x-kubernetes-validations:
                            - message: "backup.url is not a repository URL: write s3://BUCKET/PATH, gs://BUCKET/PATH, az://ACCOUNT/CONTAINER/PATH or pvc://CLAIM/PATH"
                              rule: "self.matches('^(s3|gs|pvc)://[a-z0-9]([-a-z0-9._]*[a-z0-9])?(/[-A-Za-z0-9._=]+)*/?$') || self.matches('^az://[a-z0-9]{3,24}/[a-z0-9]([-a-z0-9]*[a-z0-9])?(/[-A-Za-z0-9._=]+)*/?$')"
                      required:
                        - "url"
                      type: "object"
                      x-kubernetes-validations:
                        - message: "restore.repository needs auth for s3://, gs:// and az://, and takes no auth, endpoint or caRef for pvc://: add or remove them"
                          rule: "self.url.startsWith('pvc://') ? !(has(self.auth) || has(self.endpoint) || has(self.caRef)) : has(self.auth)"
                        - message: "restore.repository has a field of another object store (region, bucketLookup and auth.aws are for s3://, auth.azure for az://): remove it"
                          rule: "(self.url.startsWith('s3://') || !(has(self.region) || has(self.bucketLookup) || (has(self.auth) && has(self.auth.aws)))) && (self.url.startsWith('az://') || !(has(self.auth) && has(self.auth.azure)))"
                    revision:
                      description: "Revision to restore, instead of a time."
                      maxLength: 19
                      type: "string"
                      x-kubernetes-validations:
                        - message: "restore.revision is not a number: write a revision of the other cluster, in quotes"
                          rule: "self.matches('^[1-9][0-9]{0,18}$')"
                    snapshot:
                      description: "Snapshot file of etcd or Holdfast to restore, instead of backups: `pvc://CLAIM/PATH`."
                      maxLength: 1024
                      type: "string"
                      x-kubernetes-validations:
                        - message: "restore.snapshot is not a file on a volume: write pvc://CLAIM/PATH, without $ and .."
                          rule: "self.matches('^pvc://[a-z0-9]([-a-z0-9.]*[a-z0-9])?(/[^/$]+)+$') && !self.contains('/../')"
                    time:
                      description: "Point in time to restore. Default: the latest."
                      format: "date-time"
                      type: "string"
                  type: "object"
                  x-kubernetes-validations:
                    - message: "restore sets both time and revision: keep one of them, or neither for the latest state"
                      rule: "!has(self.time) || !has(self.revision)"
                    - message: "restore sets backup and also a time or a revision, but a named backup holds only one point in time: keep one of them"
                      rule: "!has(self.backup) || (!has(self.time) && !has(self.revision))"
                    - message: "restore sets both history and clusterID: keep one of them"
                      rule: "!has(self.history) || !has(self.clusterID)"
                    - message: "restore sets snapshot and also a field that selects backups, but a snapshot file holds only one state: remove the other fields"
                      rule: "!has(self.snapshot) || !(has(self.repository) || has(self.cluster) || has(self.__namespace__) || has(self.history) || has(self.clusterID) || has(self.time) || has(self.revision) || has(self.backup) || (has(self.acceptLoss) && self.acceptLoss))"
                revert:
                  description: "Reverts keys of the running cluster to an earlier point in time, with ordinary writes. The operator first reports what would change, and waits for `spec.approve`."
                  properties:
                    acceptLoss:
                      description: "If backup files are missing or damaged, revert to the last intact point in time before the requested one. The proposal reports that time."
                      type: "boolean"
                    kubernetesNamespace:
                      description: "For a cluster that stores the objects of another Kubernetes: revert only this namespace, with everything in it. Stop the controller manager of that Kubernetes first."
                      maxLength: 63
                      type: "string"
                      x-kubernetes-validations:
                        - message: "revert.kubernetesNamespace is not a name: write lower-case letters, digits and dashes"
                          rule: "self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?$')"
                    only:
                      description: "Revert only keys that have been `deleted`, `changed` or `created` since that time. Default: all three, or only `deleted` with `kubernetesNamespace`."
                      items:
                        description: "What has happened to a key."
                        enum:
                          - "deleted"
                          - "changed"
                          - "created"
                        type: "string"
                      maxItems: 3
                      minItems: 1
                      type: "array"
                    prefix:
                      description: "Revert only keys with this prefix. Default: all keys. With `kubernetesNamespace`, this is the API server's `--etcd-prefix` instead, by default `/registry/`."
                      maxLength: 1024
                      type: "string"
                      x-kubernetes-validations:
                        - message: "revert.prefix contains $(, which cannot be passed on: use `holdfast backup revert` instead"
                          rule: "!self.contains('$(')"
                    revision:
                      description: "Revision to revert to, instead of a time."
                      maxLength: 19
                      type: "string"
                      x-kubernetes-validations:
                        - message: "revert.revision is not a number: write an earlier revision of this cluster, in quotes"
                          rule: "self.matches('^[1-9][0-9]{0,18}$')"
                    time:
                      description: "Point in time to revert to."
                      format: "date-time"
                      type: "string"
                  type: "object"
                  x-kubernetes-validations:
                    - message: "revert needs either a time or a revision: give one of them"
                      rule: "has(self.time) != has(self.revision)"
                scheduling:
                  default:
                    antiAffinity: "Preferred"
                    topologyKey: "kubernetes.io/hostname"
                  description: "How members are spread over nodes or zones."
                  properties:
                    antiAffinity:
                      default: "Preferred"
                      description: "Whether members are kept on different nodes, or in different zones if `topologyKey` is a zone label: `Preferred` where there is room, `Required` always, or `None`."
                      enum:
                        - "Preferred"
                        - "Required"
                        - "None"
                      type: "string"
                    topologyKey:
                      default: "kubernetes.io/hostname"
                      description: "Node label by which members are kept apart, such as `kubernetes.io/hostname` or `topology.kubernetes.io/zone`."
                      maxLength: 317
                      type: "string"
                      x-kubernetes-validations:
                        - message: "scheduling.topologyKey is not a valid name of a label: use one that all nodes have, like kubernetes.io/hostname or topology.kubernetes.io/zone"
                          rule: "self.matches('^([a-z0-9]([-a-z0-9.]*[a-z0-9])?/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$')"
                  type: "object"
                server:
                  default:
                    autoCompaction:
                      mode: "Periodic"
                      retention: "1h"
                    electionMillis: 1000
                    extraArgs: []
                    heartbeatMillis: 100
                    quotaBytes: 2147483648
                    snapshotCount: 10000
                  description: "Settings of the Holdfast server in each pod."
                  properties:
                    autoCompaction:
                      default:
                        mode: "Periodic"
                        retention: "1h"
                      description: "When old revisions are compacted."
                      properties:
                        mode:
                          default: "Periodic"
                          description: "Whether `retention` is a time (`Periodic`) or a number of revisions (`Revision`)."
                          enum:
                            - "Periodic"
                            - "Revision"
                          type: "string"
                        retention:
                          default: "1h"
                          description: "How much history is kept: a time such as `1h`, or a number of revisions. `0` keeps everything."
                          maxLength: 32
                          type: "string"
                      type: "object"
                      x-kubernetes-validations:
                        - message: "server.autoCompaction.retention is neither a time nor a number: use a time such as 1h, a number of revisions with mode Revision, or 0 to keep all history"
                          rule: "self.retention.matches('^[0-9]{1,9}(s|m|h)?$')"
                        - message: "server.autoCompaction.retention is a time, but mode Revision counts revisions: use a number, or set the mode to Periodic"
                          rule: "self.mode != 'Revision' || !self.retention.matches('^[0-9]{1,9}(s|m|h)$')"
                        - message: "server.autoCompaction.retention has no unit: use a time such as 1h, set the mode to Revision, or use 0 to keep all history"
                          rule: "self.mode != 'Periodic' || !self.retention.matches('^[0-9]{1,9}$') || self.retention.matches('^0+$')"
                    electionMillis:
                      default: 1000
                      description: "Election timeout in milliseconds: how long followers wait for a heartbeat before they start an election. At least five times `heartbeatMillis`."
                      maximum: 50000.0
                      minimum: 50.0
                      type: "integer"
                    extraArgs:
                      default: []
                      description: "Additional flags for the server, each as `--flag=value`."
                      items:
                        maxLength: 512
                        type: "string"
                      maxItems: 32
                      type: "array"
                      x-kubernetes-validations:
                        - message: "server.extraArgs contains an entry that is not a flag: write each as --flag=value"
                          rule: "self.all(flag, flag.matches('^--[a-z][-a-z0-9]*(=.*)?$'))"
                        - message: "server.extraArgs contains a flag that the operator sets: names, addresses, paths and certificates follow from the cluster, and the other flags have fields in spec.server"
                          rule: "self.all(flag, !flag.matches('^--(name|data-dir|wal-dir|config-file|join|initial-.*|listen-.*|advertise-.*|discovery.*|.*cert-file|.*key-file|.*trusted-ca-file|.*auto-tls|.*client-cert-auth|heartbeat-interval|election-timeout|quota-backend-bytes|auto-compaction-.*|snapshot-count|operator-token-file)(=.*)?$'))"
                        - message: "server.extraArgs contains a flag that endangers data or breaks the operator: remove unsafe-no-fsync, force-new-cluster, strict-reconfig-check and max-learners"
                          rule: "self.all(flag, !flag.matches('^--(unsafe-no-fsync|force-new-cluster|strict-reconfig-check|max-learners)(=.*)?$'))"
                        - message: "server.extraArgs contains a flag for following another cluster: use the fields of spec.follow"
                          rule: "self.all(flag, !flag.matches('^--follow(-.*)?(=.*)?$'))"
                        - message: "server.extraArgs contains --ui: use spec.ui"
                          rule: "self.all(flag, !flag.matches('^--ui(=.*)?$'))"
                        - message: "server.extraArgs contains --storage-format: use spec.storage.format"
                          rule: "self.all(flag, !flag.matches('^--storage-format(=.*)?$'))"
                        - message: "server.extraArgs sets a flag twice: remove one of them"
                          rule: "self.all(flag, self.filter(other, other.split('=')[0] == flag.split('=')[0]).size() == 1)"
                    heartbeatMillis:
                      default: 100
                      description: "Interval between a leader's heartbeats in milliseconds."
                      maximum: 10000.0
                      minimum: 5.0
                      type: "integer"
                    quotaBytes:
                      default: 2147483648
                      description: "Maximum size of the store in bytes. Writes that exceed it are refused."
                      format: "int64"
                      maximum: 107374182400.0
                      minimum: 16777216.0
                      type: "integer"
                    snapshotCount:
                      default: 10000
                      description: "Number of log entries after which a member writes a snapshot."
                      maximum: 10000000.0
                      minimum: 100.0
                      type: "integer"
                  type: "object"
                  x-kubernetes-validations:
                    - message: "server.electionMillis is less than five times server.heartbeatMillis: a single lost heartbeat could start an election; increase electionMillis"
                      rule: "self.electionMillis >= 5 * self.heartbeatMillis"
                service:
                  description: "The Service that clients connect to."
                  properties:
                    annotations:
                      additionalProperties:
                        type: "string"
                      default: {}
                      description: "Annotations for this Service only, such as the settings of a load balancer."
                      maxProperties: 32
                      type: "object"
                      x-kubernetes-validations:
                        - message: "annotations contains an invalid name, or one that begins with raft.holdfast.dev/: use names like example.com/team"
                          rule: "self.all(key, !key.startsWith('raft.holdfast.dev/') && key.matches('^([a-z0-9]([-a-z0-9.]*[a-z0-9])?/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'))"
                    extraNames:
                      default: []
                      description: "Additional DNS names and IP addresses by which clients reach the members, such as those of a load balancer. They are added to the certificates that the operator or cert-manager issues."
                      items:
                        maxLength: 253
                        type: "string"
                      maxItems: 32
                      type: "array"
                      x-kubernetes-validations:
                        - message: "service.extraNames contains neither a DNS name nor an IP address: write each in lower case, without scheme and port, like store.example.com"
                          rule: "self.all(name, name.matches('^[0-9.]+$') ? name.matches('^((25[0-5]|2[0-4][0-9]|1[0-9]{2}|[1-9]?[0-9])[.]){3}(25[0-5]|2[0-4][0-9]|1[0-9]{2}|[1-9]?[0-9])$') : name.matches('^[0-9a-f]*:[0-9a-f]*:[0-9a-f:.]*$') || name.matches('^([*][.])?[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$'))"
                    labels:
                      additionalProperties:
                        maxLength: 63
                        type: "string"
                      default: {}
                      description: "Labels for this Service only."
                      maxProperties: 16
                      type: "object"
                      x-kubernetes-validations:
                        - message: "labels sets a label of the operator (raft.holdfast.dev/*, or name, instance or managed-by of app.kubernetes.io): choose another name"
                          rule: "self.all(key, !key.startsWith('raft.holdfast.dev/') && !(key in ['app.kubernetes.io/name', 'app.kubernetes.io/instance', 'app.kubernetes.io/managed-by']))"
                        - message: "labels contains an invalid label: use names like example.com/team, and values of at most 63 letters, digits, dots, hyphens and underscores"
                          rule: "self.all(key, key.matches('^([a-z0-9]([-a-z0-9.]*[a-z0-9])?/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$') && self[key].matches('^([A-Za-z0-9]([-A-Za-z0-9_.]*[A-Za-z0-9])?)?$'))"
                    loadBalancerSourceRanges:
                      default: []
                      description: "Networks from which a load balancer accepts clients, such as `10.0.0.0/8`."
                      items:
                        maxLength: 43
                        type: "string"
                      maxItems: 32
                      type: "array"
                      x-kubernetes-validations:
                        - message: "service.loadBalancerSourceRanges contains an invalid network: write each like 10.0.0.0/8"
                          rule: "self.all(range, range.matches('^((25[0-5]|2[0-4][0-9]|1[0-9]{2}|[1-9]?[0-9])[.]){3}(25[0-5]|2[0-4][0-9]|1[0-9]{2}|[1-9]?[0-9])/(3[0-2]|[12]?[0-9])$') || range.matches('^[0-9a-f]*:[0-9a-f:.]+/(12[0-8]|1[01][0-9]|[1-9]?[0-9])$'))"
                    type:
                      default: "ClusterIP"
                      description: "Type of the Service."
                      enum:
                        - "ClusterIP"
                        - "NodePort"
                        - "LoadBalancer"
                      type: "string"
                  type: "object"
                  x-kubernetes-validations:
                    - message: "service.loadBalancerSourceRanges restricts only a load balancer: set service.type to LoadBalancer, or remove the ranges"
                      rule: "self.type == 'LoadBalancer' || self.loadBalancerSourceRanges.size() == 0"
                storage:
                  default:
                    retention:
                      whenDeleted: "Retain"
                      whenScaled: "Delete"
                    size: "8Gi"
                  description: "Volume of each member."
                  properties:
                    format:
                      description: "Format of the members' files."
                      enum:
                        - "Segments"
                        - "Snapshots"
                      type: "string"
                    maxSize:
                      description: "Turns on automatic growth, up to this size. When less than 20% of a volume is free, all volumes grow by 50%, and by at least 5Gi. They grow at most once in 6 hours."
                      maxLength: 20
                      x-kubernetes-int-or-string: true
                      x-kubernetes-validations:
                        - message: "storage.maxSize is not a positive quantity: use a value like 64Gi"
                          rule: "isQuantity(string(self)) && quantity(string(self)).isGreaterThan(quantity('0'))"
                    retention:
                      default:
                        whenDeleted: "Retain"
                        whenScaled: "Delete"
                      description: "Whether volumes are kept when they are no longer needed."
                      properties:
                        whenDeleted:
                          default: "Retain"
                          description: "Whether volumes are kept when the RaftCluster is deleted. A new RaftCluster with the same name continues with the data on retained volumes."
                          enum:
                            - "Retain"
                            - "Delete"
                          type: "string"
                        whenScaled:
                          default: "Delete"
                          description: "Whether a member's volume is kept when `replicas` is lowered. A retained volume is deleted when you scale up again and a new member gets its ordinal, because a removed member must not return."
                          enum:
                            - "Retain"
                            - "Delete"
                          type: "string"
                      type: "object"
                    size:
                      default: "8Gi"
                      description: "Size of each volume. The minimum is twice `server.quotaBytes`. A full store with its history needs three times `server.quotaBytes` plus 256Mi. If you raise the size, the volumes grow one after the other, without a restart unless the storage driver needs one. Volumes cannot shrink."
                      maxLength: 20
                      x-kubernetes-int-or-string: true
                      x-kubernetes-validations:
                        - message: "storage.size is not a positive quantity: use a value like 8Gi"
                          rule: "isQuantity(string(self)) && quantity(string(self)).isGreaterThan(quantity('0'))"
                    storageClassName:
                      description: "StorageClass of the volumes. Default: the default StorageClass. If you change it, the members move to new volumes one at a time, and copy the data from the other members. If you remove it, the existing volumes stay."
                      maxLength: 253
                      type: "string"
                      x-kubernetes-validations:
                        - message: "storage.storageClassName is not a valid name of a StorageClass: kubectl get storageclasses lists the existing ones"
                          rule: "self == '' || self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')"
                  type: "object"
                  x-kubernetes-validations:
                    - message: "storage.maxSize is less than storage.size: raise it, or remove it, and volumes grow only when size does"
                      rule: "!has(self.maxSize) || !isQuantity(string(self.maxSize)) || !isQuantity(string(self.size)) || quantity(string(self.maxSize)).compareTo(quantity(string(self.size))) >= 0"
                tls:
                  default:
                    client: {}
                    peer: {}
                  description: "TLS for client connections and for peer connections between members."
                  properties:
                    client:
                      default: {}
                      description: "Certificates for connections between clients and members."
                      properties:
                        auto:
                          description: "The operator issues the certificates, and renews them before they expire."
                          properties:
                            authorityDays:
                              description: "Lifetime of the CA in days, 730 by default. A change applies when the CA is next renewed."
                              maximum: 7300.0
                              minimum: 30.0
                              type: "integer"
                            certificateDays:
                              description: "Lifetime of certificates in days, 90 by default. A change renews them without a restart."
                              maximum: 3650.0
                              minimum: 30.0
                              type: "integer"
                          type: "object"
                          x-kubernetes-validations:
                            - message: "certificateDays (default 90) exceeds authorityDays (default 730), and a certificate cannot outlive its CA: raise authorityDays, or lower certificateDays"
                              rule: "(has(self.certificateDays) ? self.certificateDays : 90) <= (has(self.authorityDays) ? self.authorityDays : 730)"
                        certManager:
                          description: "cert-manager issues and renews the certificates."
                          properties:
                            kind:
                              default: "Issuer"
                              description: "Kind of the issuer: `Issuer` or `ClusterIssuer`."
                              maxLength: 63
                              type: "string"
                              x-kubernetes-validations:
                                - message: "certManager.kind is neither Issuer nor ClusterIssuer: remove it to use an Issuer in the cluster's namespace"
                                  rule: "self in ['Issuer', 'ClusterIssuer']"
                            name:
                              description: "Name of the issuer."
                              maxLength: 253
                              type: "string"
                              x-kubernetes-validations:
                                - message: "certManager.name is not a valid name of an issuer: kubectl get issuers,clusterissuers lists the existing ones"
                                  rule: "self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')"
                          required:
                            - "name"
                          type: "object"
                        disabled:
                          description: "Disables TLS."
                          type: "object"
                        secretRef:
                          description: "A Secret that you provide and renew."
                          properties:
                            name:
                              description: "Name of a Secret in the namespace of the cluster, with the keys `ca.crt`, `tls.crt` and `tls.key`."
                              maxLength: 253
                              type: "string"
                              x-kubernetes-validations:
                                - message: "secretRef.name is not a valid name of a Secret: use a Secret in the cluster's namespace with the keys ca.crt, tls.crt and tls.key"
                                  rule: "self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')"
                          required:
                            - "name"
                          type: "object"
                      type: "object"
                      x-kubernetes-validations:
                        - message: "tls sets more than one of auto, secretRef, certManager and disabled: keep one of them"
                          rule: "[has(self.auto), has(self.secretRef), has(self.certManager), has(self.disabled)].filter(given, given).size() <= 1"
                    peer:
                      default: {}
                      description: "Certificates for connections between members."
                      properties:
                        auto:
                          description: "The operator issues the certificates, and renews them before they expire."
                          properties:
                            authorityDays:
                              description: "Lifetime of the CA in days, 730 by default. A change applies when the CA is next renewed."
                              maximum: 7300.0
                              minimum: 30.0
                              type: "integer"
                            certificateDays:
                              description: "Lifetime of certificates in days, 90 by default. A change renews them without a restart."
                              maximum: 3650.0
                              minimum: 30.0
                              type: "integer"
                          type: "object"
                          x-kubernetes-validations:
                            - message: "certificateDays (default 90) exceeds authorityDays (default 730), and a certificate cannot outlive its CA: raise authorityDays, or lower certificateDays"
                              rule: "(has(self.certificateDays) ? self.certificateDays : 90) <= (has(self.authorityDays) ? self.authorityDays : 730)"
                        certManager:
                          description: "cert-manager issues and renews the certificates."
                          properties:
                            kind:
                              default: "Issuer"
                              description: "Kind of the issuer: `Issuer` or `ClusterIssuer`."
                              maxLength: 63
                              type: "string"
                              x-kubernetes-validations:
                                - message: "certManager.kind is neither Issuer nor ClusterIssuer: remove it to use an Issuer in the cluster's namespace"
                                  rule: "self in ['Issuer', 'ClusterIssuer']"
                            name:
                              description: "Name of the issuer."
                              maxLength: 253
                              type: "string"
                              x-kubernetes-validations:
                                - message: "certManager.name is not a valid name of an issuer: kubectl get issuers,clusterissuers lists the existing ones"
                                  rule: "self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')"
                          required:
                            - "name"
                          type: "object"
                        disabled:
                          description: "Disables TLS."
                          type: "object"
                        secretRef:
                          description: "A Secret that you provide and renew."
                          properties:
                            name:
                              description: "Name of a Secret in the namespace of the cluster, with the keys `ca.crt`, `tls.crt` and `tls.key`."
                              maxLength: 253
                              type: "string"
                              x-kubernetes-validations:
                                - message: "secretRef.name is not a valid name of a Secret: use a Secret in the cluster's namespace with the keys ca.crt, tls.crt and tls.key"
                                  rule: "self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')"
                          required:
                            - "name"
                          type: "object"
                      type: "object"
                      x-kubernetes-validations:
                        - message: "tls sets more than one of auto, secretRef, certManager and disabled: keep one of them"
                          rule: "[has(self.auto), has(self.secretRef), has(self.certManager), has(self.disabled)].filter(given, given).size() <= 1"
                  type: "object"
                ui:
                  description: "If true, each member serves a read-only web page at `/ui` on its client port. `kubectl raft ui` opens it. A change causes a rolling restart."
                  type: "boolean"
                update:
                  default:
                    canarySeconds: 0
                    maxLearnerLagEntries: 1000
                    stabilizationSeconds: 30
                    strategy: "Automatic"
                  description: "How rolling restarts are carried out."
                  properties:
                    canarySeconds:
                      default: 0
                      description: "Seconds that the first restarted pod must be ready before the second one is restarted. Use it to try a new version on one member. `stabilizationSeconds` applies to the other pods."
                      maximum: 604800.0
                      minimum: 0.0
                      type: "integer"
                    maxLearnerLagEntries:
                      default: 1000
                      description: "Number of log entries by which a member may lag behind the leader and still count as caught up."
                      maximum: 1000000.0
                      minimum: 0.0
                      type: "integer"
                    stabilizationSeconds:
                      default: 30
                      description: "Seconds that a restarted pod must be ready before the next one is restarted."
                      maximum: 3600.0
                      minimum: 0.0
                      type: "integer"
                    strategy:
                      default: "Automatic"
                      description: "Whether the operator restarts the pods (`Automatic`), or waits for you to delete them (`Supervised`)."
                      enum:
                        - "Automatic"
                        - "Supervised"
                      type: "string"
                  type: "object"
                version:
                  default: "0.5.0"
                  description: "Version of Holdfast. It is also the tag of the image, unless `image.digest` is set."
                  maxLength: 32
                  type: "string"
                  x-kubernetes-validations:
                    - message: "version is not of the form 0.4.0: use three numbers without a leading v"
                      rule: "self.matches('^[0-9]{1,6}[.][0-9]{1,6}[.][0-9]{1,6}$')"
              type: "object"
              x-kubernetes-validations:
                - message: "storage.size is less than twice server.quotaBytes: a member writes new files before it deletes old ones; increase storage.size or lower server.quotaBytes"
                  rule: "!isQuantity(string(self.storage.size)) || !quantity(string(self.storage.size)).isGreaterThan(quantity('0')) || quantity(string(self.storage.size)).asApproximateFloat() >= 2.0 * double(self.server.quotaBytes)"
                - message: "resources.limits.memory is less than twice server.quotaBytes: members with snapshots keep all keys and their history in memory, and would be killed before the quota refuses a write; raise the memory limit or lower server.quotaBytes"
                  rule: "!(self.version.startsWith('0.1.') || (has(self.storage.format) && self.storage.format == 'Snapshots')) || !has(self.resources.limits) || !('memory' in self.resources.limits) || !isQuantity(string(self.resources.limits['memory'])) || quantity(string(self.resources.limits['memory'])).asApproximateFloat() >= 2.0 * double(self.server.quotaBytes)"
                - message: "podTemplate.affinity.podAntiAffinity replaces the rule that scheduling.antiAffinity: Required generates: write that rule into podAntiAffinity and remove antiAffinity, or remove podAntiAffinity"
                  rule: "!has(self.podTemplate.affinity) || !has(self.podTemplate.affinity.podAntiAffinity) || self.scheduling.antiAffinity != 'Required'"
                - message: "auth is enabled and tls.client is disabled, so the user root has neither a password nor a certificate: set auth.rootPasswordSecretRef to a Secret with its password, or remove tls.client.disabled"
                  rule: "!has(self.auth) || !self.auth.enabled || has(self.auth.rootPasswordSecretRef) || !has(self.tls.client.disabled)"
                - message: "backup is set, and server.extraArgs contains backup flags: remove the flags, and use the fields of backup"
                  rule: "!has(self.backup) || self.server.extraArgs.all(flag, !flag.startsWith('--backup-'))"
                - message: "podTemplate.env sets a variable that the operator sets for auth.aws or auth.azure: remove it, or use auth.platform"
                  rule: "!has(self.podTemplate.env) || !((has(self.backup) && has(self.backup.auth) && (has(self.backup.auth.aws) || has(self.backup.auth.azure))) || (has(self.restore) && has(self.restore.repository) && has(self.restore.repository.auth) && (has(self.restore.repository.auth.aws) || has(self.restore.repository.auth.azure)))) || self.podTemplate.env.all(variable, !variable.name.matches('^(AWS_(ROLE_ARN|WEB_IDENTITY_TOKEN_FILE)|AZURE_(CLIENT_ID|TENANT_ID|FEDERATED_TOKEN_FILE))$'))"
                - message: "restore is set without backup, which says where the backups are: add backup"
                  rule: "!has(self.restore) || has(self.backup) || has(self.restore.repository) || has(self.restore.snapshot)"
                - message: "revert is set without backup, which says where the earlier state is: add backup"
                  rule: "!has(self.revert) || has(self.backup)"
                - message: "restore and follow are both set, but a new cluster gets its data from only one of them: remove the other"
                  rule: "!has(self.restore) || !has(self.follow)"
                - message: "clients is set, but the operator issues client certificates only with tls.client.auto: remove clients, and issue them the way you issue the members' certificate"
                  rule: "!has(self.clients) || self.clients.size() == 0 || !(has(self.tls.client.secretRef) || has(self.tls.client.certManager) || has(self.tls.client.disabled))"
            status:
              default:
                observedGeneration: 0
              description: "Status of the cluster. 64-bit numbers are strings, because JSON would round them."
              properties:
                adoptedSource:
                  description: "State of the adopted etcd."
                  type: "string"
                alarm:
                  description: "An alarm of a cluster, in the order of severity."
                  type: "string"
                backup:
                  description: "The times that can be restored, and the newest full backup. Absent without `spec.backup`."
                  properties:
                    failingSince:
                      description: "When the leader first reported failed uploads. Absent while backups work."
                      format: "date-time"
                      type: "string"
                    history:
                      description: "ID of the cluster's lineage. A lineage is the series of backups of one cluster, from its creation, restore or recovery on. Absent if the members' version does not report it."
                      type: "string"
                    others:
                      description: "Other lineages in the cluster's backup directory that hold keys and from which this cluster was not restored. The newest 10 are listed."
                      items:
                        description: "A lineage of an unrelated cluster in the same backup directory."
                        properties:
                          history:
                            description: "ID of the lineage. To restore it, set `spec.restore.history` to this ID."
                            type: "string"
                          keys:
                            description: "Number of keys at that time. Absent if the backups do not record it."
                            type: "string"
                          until:
                            description: "The latest time in this lineage that can be restored."
                            format: "date-time"
                            type: "string"
                        required:
                          - "history"
                        type: "object"
                      type: "array"
                    ranges:
                      description: "The newest 50 time ranges that can be restored, oldest first. They include the ranges of the lineages from which this cluster was restored or recovered."
                      items:
                        description: "A time range in which any point in time can be restored."
                        properties:
                          firstRevision:
                            description: "Revision at the start of the range."
                            type: "string"
                          from:
                            description: "Start of the range."
                            format: "date-time"
                            type: "string"
                          growing:
                            description: "Whether backups still extend the range, so that it really ends a few seconds ago and not at `until`."
                            type: "boolean"
                          history:
                            description: "ID of the lineage."
                            type: "string"
                          lastRevision:
                            description: "Revision at the end of the range."
                            type: "string"
                          until:
                            description: "End of the range. While `growing` is true, this field is updated only about once an hour."
                            format: "date-time"
                            type: "string"
                        required:
                          - "firstRevision"
                          - "from"
                          - "history"
                          - "lastRevision"
                          - "until"
                        type: "object"
                      type: "array"
                    rehearsedAt:
                      description: "When the last successful rehearsal of a restore finished."
                      format: "date-time"
                      type: "string"
                    restorable:
                      description: "Summary of `ranges`, for the column RESTORABLE."
                      type: "string"
                    since:
                      description: "Start of the window for point-in-time recovery: any time from then on can be restored."
                      format: "date-time"
                      type: "string"
                    snapshotBytes:
                      description: "Size of the newest full backup in bytes."
                      type: "string"
                    snapshotRevision:
                      description: "Revision of the newest full backup."
                      type: "string"
                    until:
                      description: "The latest time that can be restored. While backups work, this field is updated only about once an hour."
                      format: "date-time"
                      type: "string"
                    url:
                      description: "URL of the backup repository."
                      type: "string"
                    warning:
                      description: "A problem that does not stop backups: a wrong clock, lost files, or expired files that cannot be deleted."
                      type: "string"
                  required:
                    - "snapshotBytes"
                    - "snapshotRevision"
                    - "url"
                  type: "object"
                certificates:
                  default: {}
                  description: "When certificates expire."
                  properties:
                    caNotAfter:
                      description: "When the first of the currently signing CAs expires."
                      format: "date-time"
                      type: "string"
                    clientNotAfter:
                      description: "When the certificates for client connections expire."
                      format: "date-time"
                      type: "string"
                    peerNotAfter:
                      description: "When the peer certificates expire."
                      format: "date-time"
                      type: "string"
                  type: "object"
                claim:
                  description: "A second operator whose scope includes this cluster. It takes over unless the managing operator removes this field within 45 seconds."
                  properties:
                    operator:
                      description: "Namespace and name of the second operator's Lease."
                      type: "string"
                    time:
                      description: "When it made the request."
                      format: "date-time"
                      type: "string"
                  required:
                    - "operator"
                    - "time"
                  type: "object"
                clusterID:
                  description: "Cluster ID in hexadecimal. Once set, it changes only in a recovery from a lost majority."
                  type: "string"
                conditions:
                  default: []
                  description: "Conditions of the cluster."
                  items:
                    description: "A condition of the cluster."
                    properties:
                      lastTransitionTime:
                        description: "When `status` last changed."
                        format: "date-time"
                        type: "string"
                      message:
                        description: "Explanation of the status."
                        type: "string"
                      observedGeneration:
                        description: "Generation of the specification that this condition describes."
                        format: "int64"
                        type: "integer"
                      reason:
                        description: "Reason for the status, as a single word."
                        type: "string"
                      status:
                        description: "`True`, `False` or `Unknown`."
                        type: "string"
                      type:
                        description: "Condition type."
                        type: "string"
                    required:
                      - "lastTransitionTime"
                      - "message"
                      - "observedGeneration"
                      - "reason"
                      - "status"
                      - "type"
                    type: "object"
                  type: "array"
                  x-kubernetes-list-map-keys:
                    - "type"
                  x-kubernetes-list-type: "map"
                follow:
                  description: "State and lag of the standby. Absent without `spec.follow`."
                  properties:
                    explanation:
                      description: "The state in a sentence, with the reason if something does not work."
                      type: "string"
                    lag:
                      description: "Age of the data that reads return, such as `3s`, `5m` or `2h`."
                      type: "string"
                    lagSeconds:
                      description: "The lag in seconds."
                      minimum: 0.0
                      type: "integer"
                    promoting:
                      default: false
                      description: "Whether the operator has tried to promote the cluster, so that the source may be refusing writes. If you set `spec.follow.promote` back to `false`, the operator lets the source take writes again."
                      type: "boolean"
                    revision:
                      description: "Revision of this cluster."
                      type: "string"
                    sourceRevision:
                      description: "Revision of the source when it last answered. Absent if it never did."
                      type: "string"
                    state:
                      description: "State of the standby: `NotFollowing`, `Copying` (making the first copy), `Following`, `CutOff` (the source does not answer), `CopyingAgain`, `Parted` (the histories have diverged) or `Promoted`."
                      type: "string"
                    updatedAt:
                      description: "When these values were last updated. If only the numbers change, they are updated every 30 seconds."
                      format: "date-time"
                      type: "string"
                  required:
                    - "explanation"
                    - "revision"
                    - "state"
                    - "updatedAt"
                  type: "object"
                formerClusterIDs:
                  description: "IDs of the lost clusters from which this one was recovered. Their members must never start again with their old data."
                  items:
                    type: "string"
                  type: "array"
                foundAdoption:
                  description: "The adoption as the operator has reconstructed it from the labelled Services, while `spec.adoption` is absent."
                  properties:
                    copiedAt:
                      description: "When this cluster was created as a copy of etcd. If a volume claim of etcd is newer, it does not hold the data that was copied."
                      format: "date-time"
                      type: "string"
                    domain:
                      default: ""
                      description: "The DNS suffix after that Service's name in etcd's certificate, such as `.shop.svc`."
                      type: "string"
                    headlessService:
                      description: "The headless Service that gives each of etcd's pods its DNS name."
                      maxLength: 63
                      pattern: "^[a-z0-9][-a-z0-9.]*$"
                      type: "string"
                    pods:
                      description: "Names of etcd's pods."
                      items:
                        maxLength: 63
                        pattern: "^[a-z0-9][-a-z0-9.]*$"
                        type: "string"
                      maxItems: 16
                      minItems: 1
                      type: "array"
                    port:
                      description: "etcd's client port."
                      format: "int32"
                      maximum: 65535.0
                      minimum: 1.0
                      type: "integer"
                    portNames:
                      default: []
                      description: "Names of etcd's client port."
                      items:
                        type: "string"
                      type: "array"
                    release:
                      description: "The Helm release that etcd belongs to."
                      type: "string"
                    servicePorts:
                      additionalProperties:
                        format: "int32"
                        type: "integer"
                      default: {}
                      description: "The client port of each Service. It is needed to recreate a Service that was deleted."
                      type: "object"
                    services:
                      default: []
                      description: "The other Services that expose etcd's client port."
                      items:
                        maxLength: 63
                        pattern: "^[a-z0-9][-a-z0-9.]*$"
                        type: "string"
                      type: "array"
                    statefulSet:
                      description: "Name of etcd's StatefulSet."
                      maxLength: 253
                      pattern: "^[a-z0-9][-a-z0-9.]*$"
                      type: "string"
                  required:
                    - "headlessService"
                    - "pods"
                    - "port"
                    - "statefulSet"
                  type: "object"
                heldChange:
                  description: "A change that the operator does not roll out. All pods get the last pod template that worked."
                  properties:
                    cause:
                      description: "Explanation of the reason."
                      type: "string"
                    digest:
                      description: "Digest of the pod template that is held back."
                      type: "string"
                    ordinal:
                      description: "Ordinal of the member on which the change failed."
                      minimum: 0.0
                      type: "integer"
                    reason:
                      description: "Why it is held back: Kubernetes or the members' version cannot run it (`Refused`), the data does not fit into the new quota or memory limit (`TooSmall`), the first changed member failed (`Failed`), or no node could run that member (`NoNode`)."
                      type: "string"
                  required:
                    - "cause"
                    - "digest"
                    - "reason"
                  type: "object"
                image:
                  description: "The image that the members run. During an update, the image with which the first updated member has started."
                  properties:
                    digest:
                      description: "Image digest from the operator's settings. It is kept until the version or the repository changes, so that upgrading the operator restarts no pod."
                      type: "string"
                    repository:
                      description: "Registry and name of the image."
                      type: "string"
                    version:
                      description: "Version in the image."
                      type: "string"
                  required:
                    - "repository"
                    - "version"
                  type: "object"
                lastDivergence:
                  description: "The last member that was replaced because its data differed from the majority's."
                  properties:
                    memberID:
                      description: "ID of the member, in hexadecimal."
                      type: "string"
                    replacedAt:
                      description: "When its replacement began."
                      format: "date-time"
                      type: "string"
                  required:
                    - "memberID"
                    - "replacedAt"
                  type: "object"
                leader:
                  description: "The current leader, or the last known one if no leader answers."
                  properties:
                    memberID:
                      description: "Member ID of the leader in hexadecimal."
                      type: "string"
                    name:
                      description: "Name of the leader's pod."
                      type: "string"
                    since:
                      description: "When the operator first saw it as the leader of this term."
                      format: "date-time"
                      type: "string"
                    term:
                      description: "Raft term of the leader."
                      type: "string"
                  required:
                    - "memberID"
                    - "name"
                    - "since"
                    - "term"
                  type: "object"
                markedServices:
                  description: "UIDs of the adopted Services that the operator may change. They are recorded because a rollback of etcd's chart can remove the labels of these Services."
                  items:
                    type: "string"
                  type: "array"
                members:
                  default: []
                  description: "Members, and pods that are to become members. A member that does not answer stays listed."
                  items:
                    description: "A member, or a pod that is to become one."
                    properties:
                      dataNode:
                        description: "Node on which the member last answered."
                        type: "string"
                      lag:
                        description: "Number of log entries by which this member lags behind the leader. Shown as 0 up to `update.maxLearnerLagEntries`, and above that rounded down to a power of two."
                        minimum: 0.0
                        type: "integer"
                      lastSeen:
                        description: "When the member stopped answering the operator. Absent while it answers."
                        format: "date-time"
                        type: "string"
                      memberID:
                        description: "Member ID in hexadecimal. Absent if the pod is not a member."
                        type: "string"
                      name:
                        description: "Name of the pod."
                        type: "string"
                      nodeName:
                        description: "Node on which the pod runs."
                        type: "string"
                      ordinal:
                        description: "Ordinal of the pod in its StatefulSet."
                        minimum: 0.0
                        type: "integer"
                      phase:
                        description: "Phase of the member's life cycle."
                        type: "string"
                      problem:
                        description: "Why the member does not run or cannot store entries, if that is known."
                        type: "string"
                      ready:
                        description: "Whether the pod is ready."
                        type: "boolean"
                      role:
                        description: "Raft role of the member."
                        type: "string"
                      storageCause:
                        description: "Why a member cannot store entries, now or soon."
                        type: "string"
                      term:
                        description: "Raft term of the member."
                        type: "string"
                      version:
                        description: "Version of the member."
                        type: "string"
                    required:
                      - "name"
                      - "ordinal"
                      - "phase"
                      - "ready"
                      - "role"
                    type: "object"
                  type: "array"
                  x-kubernetes-list-map-keys:
                    - "name"
                  x-kubernetes-list-type: "map"
                observedGeneration:
                  default: 0
                  description: "Generation of the specification that this status describes."
                  format: "int64"
                  type: "integer"
                obstacle:
                  description: "What you must resolve before the operator can propose or continue a recovery."
                  properties:
                    members:
                      description: "The members concerned: those that may return although their nodes do not answer or their data is damaged, or the survivor that `spec.lost` lists."
                      items:
                        type: "string"
                      type: "array"
                    reason:
                      description: "`MembersMayReturn` (the missing members could still form a quorum), `SurvivorDeclaredLost` (`spec.lost` lists the survivor), `NoData` (neither a survivor nor backups) or `NotApplicable`."
                      type: "string"
                    text:
                      description: "Cause and remedy."
                      type: "string"
                  required:
                    - "reason"
                    - "text"
                  type: "object"
                operation:
                  description: "The operation in progress."
                  properties:
                    deadline:
                      description: "When the operation is reported as stalled if it has not finished."
                      format: "date-time"
                      type: "string"
                    member:
                      description: "Pod that the current step is about."
                      type: "string"
                    message:
                      description: "The current step, or what the operator is waiting for."
                      type: "string"
                    startedAt:
                      description: "When operations of this type began."
                      format: "date-time"
                      type: "string"
                    type:
                      description: "Type of the operation."
                      type: "string"
                  required:
                    - "deadline"
                    - "message"
                    - "startedAt"
                    - "type"
                  type: "object"
                operator:
                  description: "The operator that manages the cluster, as the namespace and name of its Lease. Other operators do not change the cluster."
                  type: "string"
                operatorToken:
                  description: "UID of the Secret with the operator's token, if the members have one. They recognize the operator by that token."
                  type: "string"
                origin:
                  description: "The state from which the cluster was restored or recovered. Absent if the cluster started empty, or has no `spec.backup`."
                  properties:
                    history:
                      description: "ID of the lineage that the state was taken from."
                      type: "string"
                    keys:
                      description: "Number of keys."
                      type: "string"
                    revision:
                      description: "Revision in that lineage."
                      type: "string"
                    time:
                      description: "The point in time that was restored. Absent if the cluster was recovered from a surviving member."
                      format: "date-time"
                      type: "string"
                  required:
                    - "history"
                    - "keys"
                    - "revision"
                  type: "object"
                proposal:
                  description: "A proposed recovery from a lost majority, which waits for `spec.approve`."
                  properties:
                    id:
                      description: "Set `spec.approve` to this ID to start the recovery. The ID changes when the proposal does, so an outdated approval has no effect."
                      type: "string"
                    text:
                      description: "What would happen, and what would be lost."
                      type: "string"
                  required:
                    - "id"
                    - "text"
                  type: "object"
                quorum:
                  description: "Size and health of the quorum."
                  properties:
                    healthyVoters:
                      description: "Number of voters that serve."
                      minimum: 0.0
                      type: "integer"
                    learners:
                      description: "Number of learners."
                      minimum: 0.0
                      type: "integer"
                    required:
                      description: "Number of voters that form a quorum."
                      minimum: 0.0
                      type: "integer"
                    summary:
                      description: "Required voters and serving voters, as `2/3`."
                      type: "string"
                    voters:
                      description: "Number of voters."
                      minimum: 0.0
                      type: "integer"
                  required:
                    - "healthyVoters"
                    - "learners"
                    - "required"
                    - "summary"
                    - "voters"
                  type: "object"
                ready:
                  default: ""
                  description: "Ready voters and requested voters, as `2/3`."
                  type: "string"
                readyMembers:
                  default: 0
                  description: "Number of voters that are ready."
                  minimum: 0.0
                  type: "integer"
                recovery:
                  description: "An approved recovery that is not finished."
                  properties:
                    backupRevision:
                      description: "Revision of the backups, if the recovery restores them."
                      type: "string"
                    emptyVolume:
                      description: "The volume to which the backups are restored, if no member survived."
                      properties:
                        claimUID:
                          description: "UID of the volume claim to which the backups are restored, if no member survived."
                          type: "string"
                        node:
                          description: "Node on which its pod last answered."
                          type: "string"
                      required:
                        - "claimUID"
                        - "node"
                      type: "object"
                    id:
                      description: "ID of the approved proposal. The new cluster ID is derived from it."
                      type: "string"
                    member:
                      description: "The pod that becomes the first member of the recovered cluster."
                      type: "string"
                    memberID:
                      description: "Member ID of that pod in hexadecimal. Empty if its volume is empty."
                      type: "string"
                    started:
                      description: "Whether that pod may already have been told to start the recovered cluster. If so, no other pod is ever told to."
                      type: "boolean"
                  required:
                    - "id"
                    - "member"
                    - "memberID"
                    - "started"
                  type: "object"
                remedies:
                  description: "What you can do about the current problems of members and volumes, the most urgent first."
                  items:
                    description: "Something that you can do about a problem."
                    properties:
                      action:
                        description: "What to do, as a single word."
                        type: "string"
                      members:
                        description: "The pods to which the action applies."
                        items:
                          type: "string"
                        type: "array"
                      text:
                        description: "The cause, the action, and what to check before you act."
                        type: "string"
                    required:
                      - "action"
                      - "text"
                    type: "object"
                  type: "array"
                removedByOthers:
                  description: "Pods whose members were removed by someone other than the operator, in the order in which the operator replaces them."
                  items:
                    type: "string"
                  type: "array"
                replicas:
                  default: 0
                  description: "Number of pods, for the scale subresource."
                  minimum: 0.0
                  type: "integer"
                restore:
                  description: "Progress of `spec.restore`."
                  properties:
                    error:
                      description: "Why the last attempt failed."
                      type: "string"
                    phase:
                      description: "`Waiting`, `Restoring`, `Applied` (the cluster was created as `spec.restore` asks), `VolumesKept` (nothing was restored, because the volumes had data) or `NotNeeded` (the cluster existed before `spec.restore` was set)."
                      type: "string"
                    result:
                      description: "What was restored from `source`. Absent for members before 0.5.0."
                      properties:
                        keys:
                          description: "Number of keys."
                          type: "string"
                        time:
                          description: "The point in time, in RFC 3339 format. Absent for a snapshot file, which records no time."
                          type: "string"
                      required:
                        - "keys"
                      type: "object"
                    source:
                      description: "URL of the snapshot file or of the other repository, if the cluster is restored from one."
                      type: "string"
                  required:
                    - "phase"
                  type: "object"
                revert:
                  description: "Progress of `spec.revert`."
                  properties:
                    counts:
                      description: "Number of keys that the revert would restore, and number that it would delete, as `3/1`."
                      type: "string"
                    failures:
                      default: 0
                      description: "Number of Jobs that have failed in a row."
                      minimum: 0.0
                      type: "integer"
                    finished:
                      description: "Whether the revert is finished."
                      type: "boolean"
                    id:
                      description: "Set `spec.approve` to this ID to start the revert. It appears once the differences are counted, and changes with each new count."
                      type: "string"
                    phase:
                      description: "Phase of `spec.revert`."
                      type: "string"
                    plan:
                      description: "Fingerprint of the proposed changes. Absent if the members' version does not report it."
                      type: "string"
                    problem:
                      description: "Why the Job cannot start, why the last Job failed, or what a finished revert could not restore."
                      type: "string"
                    request:
                      description: "Hash of `spec.revert`."
                      type: "string"
                    run:
                      description: "Label of the Job whose result the operator is waiting for."
                      type: "string"
                    selective:
                      description: "Whether the proposal is limited by `only` or `kubernetesNamespace`. Operators before 0.3.0 ignore these fields."
                      type: "boolean"
                    text:
                      description: "What would change, or has changed."
                      type: "string"
                  required:
                    - "finished"
                    - "request"
                    - "text"
                  type: "object"
                selector:
                  default: ""
                  description: "Label selector of the pods, for the scale subresource."
                  type: "string"
                staleLost:
                  description: "Entries of `spec.lost` that the operator ignores, because a member may have served in that pod since the entry was added."
                  items:
                    type: "string"
                  type: "array"
                storageFormat:
                  description: "Format of the members' files."
                  type: "string"
                summary:
                  description: "Reason of the condition `Ready`, as a single word."
                  type: "string"
                template:
                  description: "Generation of the operator's pod template. It is raised only when a change restarts all pods anyway, so that upgrading the operator restarts no pod."
                  minimum: 0.0
                  type: "integer"
                token:
                  description: "The initial cluster token, from which the cluster ID and the first member IDs are derived. Once set, it does not change."
                  type: "string"
                trial:
                  description: "Why the first member with a changed pod template does not serve. If this lasts, the change is rolled back."
                  properties:
                    digest:
                      description: "Digest of the pod template."
                      type: "string"
                    ordinal:
                      description: "Ordinal of the member."
                      minimum: 0.0
                      type: "integer"
                    since:
                      description: "When the operator first saw this symptom."
                      format: "date-time"
                      type: "string"
                    symptom:
                      description: "`Refused`, `Crashing`, `Unscheduled`, `NotStarted` or `NotReady`."
                      type: "string"
                  required:
                    - "digest"
                    - "ordinal"
                    - "since"
                    - "symptom"
                  type: "object"
                users:
                  description: "The operator's last comparison of the users in the store with the RaftUsers."
                  properties:
                    clusterID:
                      description: "Cluster ID at the time of the comparison. After a restore or a recovery, the operator compares again."
                      type: "string"
                    foreign:
                      default: 0
                      description: "Number of roles that belong to RaftUsers of another namespace or cluster, as in a restored copy. These roles and their users keep working until you delete them."
                      minimum: 0.0
                      type: "integer"
                    managed:
                      default: false
                      description: "Whether the cluster has or had RaftUsers. If not, the operator does not repeat the comparison."
                      type: "boolean"
                  type: "object"
                versions:
                  default: {}
                  description: "Versions of the members."
                  properties:
                    current:
                      description: "Version of all members. During an upgrade, the version before it."
                      type: "string"
                    floor:
                      description: "Oldest version that can read the data. `spec.version` cannot be lowered below it."
                      maxLength: 32
                      type: "string"
                    lowest:
                      description: "Lowest version among the running members."
                      type: "string"
                    target:
                      description: "Version that `spec.version` asks for."
                      type: "string"
                  type: "object"
                volumes:
                  default:
                    actual: {}
                  description: "Volumes of the members."
                  properties:
                    actual:
                      additionalProperties:
                        type: "string"
                      default: {}
                      description: "Actual size of each volume, by pod name."
                      maxProperties: 16
                      type: "object"
                    desired:
                      description: "Requested size of each volume."
                      type: "string"
                    empty:
                      description: "UIDs of the volume claims that were checked and found empty. Only present before the bootstrap."
                      items:
                        type: "string"
                      type: "array"
                    growth:
                      description: "The last automatic growth of the volumes. Absent without `spec.storage.maxSize`."
                      properties:
                        at:
                          description: "When the operator decided to grow them."
                          format: "date-time"
                          type: "string"
                        size:
                          description: "The new size of the volumes."
                          type: "string"
                      required:
                        - "at"
                        - "size"
                      type: "object"
                    largest:
                      description: "Size of the largest volume. `spec.storage.size` cannot be lowered below it."
                      maxLength: 32
                      type: "string"
                    movingSince:
                      description: "When `spec.storage.storageClassName` changed. Absent once all members have moved."
                      format: "date-time"
                      type: "string"
                    storageClassName:
                      description: "StorageClass in the specification. Empty if it sets none."
                      type: "string"
                    unchecked:
                      description: "Pods that have not answered yet, and whose volumes may hold an earlier cluster. The operator does not bootstrap a new cluster until they have answered."
                      items:
                        type: "string"
                      type: "array"
                    whenDeleted:
                      description: "Whether a volume is kept."
                      type: "string"
                  type: "object"
              type: "object"
          required:
            - "spec"
          title: "RaftCluster"
          type: "object"
          x-kubernetes-validations:
            - message: "metadata.name is longer than 40 characters, and names of pods and labels are derived from it: choose a shorter name"
              rule: "self.metadata.name.size() <= 40"
            - message: "metadata.name is not a valid Service name: start with a letter, and use only lower-case letters, digits and hyphens"
              rule: "self.metadata.name.matches('^[a-z]([-a-z0-9]*[a-z0-9])?$')"
            - fieldPath: ".spec.version"
              message: "version changes the major version: read the release notes, and copy the data to a new cluster"
              rule: "!has(oldSelf.status) || !has(oldSelf.status.clusterID) || !self.spec.version.matches('^[0-9]{1,6}[.][0-9]{1,6}[.][0-9]{1,6}$') || self.spec.version.split('.')[0] == oldSelf.spec.version.split('.')[0]"
            - fieldPath: ".spec.version"
              message: "version skips a minor version, and only neighbouring minor versions are compatible: change it by one minor version at a time, and wait for each change to finish"
              rule: "!has(oldSelf.status) || !has(oldSelf.status.clusterID) || !self.spec.version.matches('^[0-9]{1,6}[.][0-9]{1,6}[.][0-9]{1,6}$') || self.spec.version.split('.')[0] != oldSelf.spec.version.split('.')[0] || int(self.spec.version.split('.')[1]) <= int(oldSelf.spec.version.split('.')[1]) + 1"
            - fieldPath: ".spec.version"
              message: "version goes back by more than one minor version, which cannot read the data of the newer one: restore a snapshot into a new cluster"
              rule: "!has(oldSelf.status) || !has(oldSelf.status.clusterID) || !self.spec.version.matches('^[0-9]{1,6}[.][0-9]{1,6}[.][0-9]{1,6}$') || self.spec.version.split('.')[0] != oldSelf.spec.version.split('.')[0] || int(self.spec.version.split('.')[1]) + 1 >= int(oldSelf.spec.version.split('.')[1])"
            - fieldPath: ".spec.version"
              message: "version is older than status.versions.floor, the oldest version that can read the data: restore a snapshot into a new cluster"
              rule: "!has(oldSelf.status) || !has(oldSelf.status.clusterID) || self.spec.version == oldSelf.spec.version || !has(oldSelf.status.versions) || !has(oldSelf.status.versions.floor) || !self.spec.version.matches('^[0-9]{1,6}[.][0-9]{1,6}[.][0-9]{1,6}$') || !oldSelf.status.versions.floor.matches('^[0-9]{1,6}[.][0-9]{1,6}[.][0-9]{1,6}$') || int(self.spec.version.split('.')[0]) != int(oldSelf.status.versions.floor.split('.')[0]) || int(self.spec.version.split('.')[1]) >= int(oldSelf.status.versions.floor.split('.')[1])"
            - fieldPath: ".spec.storage"
              message: "storage.storageClassName changes, and a single member has nowhere to copy its data from: set replicas to 3, wait until all members are ready, and change it then"
              rule: "!has(oldSelf.status) || !has(oldSelf.status.clusterID) || self.spec.replicas != 1 || (has(self.spec.storage.storageClassName) == has(oldSelf.spec.storage.storageClassName) && (!has(self.spec.storage.storageClassName) || self.spec.storage.storageClassName == oldSelf.spec.storage.storageClassName))"
            - fieldPath: ".spec.storage.size"
              message: "storage.size is smaller than the volumes are, and volumes cannot shrink: restore the old value, or create another cluster and copy the data"
              rule: "!has(oldSelf.status) || !has(oldSelf.status.clusterID) || !isQuantity(string(self.spec.storage.size)) || !isQuantity(string(oldSelf.spec.storage.size)) || quantity(string(self.spec.storage.size)).compareTo(quantity(string(oldSelf.spec.storage.size))) >= 0 || (has(oldSelf.status.volumes) && has(oldSelf.status.volumes.largest) && isQuantity(oldSelf.status.volumes.largest) && quantity(string(self.spec.storage.size)).compareTo(quantity(oldSelf.status.volumes.largest)) >= 0)"
            - fieldPath: ".spec.tls"
              message: "tls.client.disabled cannot change once the cluster has data, because existing clients could no longer connect: create another cluster, and copy the data"
              rule: "!has(oldSelf.status) || !has(oldSelf.status.clusterID) || has(self.spec.tls.client.disabled) == has(oldSelf.spec.tls.client.disabled)"
            - fieldPath: ".spec.tls"
              message: "tls.peer.disabled cannot change once the cluster has data, because restarted members could not connect to the others: create another cluster, and copy the data"
              rule: "!has(oldSelf.status) || !has(oldSelf.status.clusterID) || has(self.spec.tls.peer.disabled) == has(oldSelf.spec.tls.peer.disabled)"
            - fieldPath: ".spec.tls"
              message: "tls changes the source of the certificates, and restarted members would not trust the others: set replicas to 0, wait until all pods are gone, change tls, and set replicas again"
              rule: "!has(oldSelf.status) || !has(oldSelf.status.clusterID) || (self.spec.replicas == 0 && oldSelf.spec.replicas == 0) || (has(self.spec.tls.client.secretRef) == has(oldSelf.spec.tls.client.secretRef) && has(self.spec.tls.client.certManager) == has(oldSelf.spec.tls.client.certManager) && has(self.spec.tls.peer.secretRef) == has(oldSelf.spec.tls.peer.secretRef) && has(self.spec.tls.peer.certManager) == has(oldSelf.spec.tls.peer.certManager))"
            - fieldPath: ".spec.follow"
              message: "follow is added to a cluster that has data, and only a new cluster can follow another one: create another RaftCluster with follow"
              rule: "!has(oldSelf.status) || !has(oldSelf.status.clusterID) || has(oldSelf.spec.follow) || !has(self.spec.follow) || has(oldSelf.status.follow)"
            - fieldPath: ".spec.follow"
              message: "follow is removed before the cluster is promoted, and the cluster would take no writes: set follow.promote to true, wait for the condition Promoted, and remove follow then; or delete the RaftCluster"
              rule: "!has(oldSelf.status) || !has(oldSelf.status.clusterID) || !has(oldSelf.spec.follow) || has(self.spec.follow) || (has(oldSelf.status.follow) && (oldSelf.status.follow.state == 'Promoted' || oldSelf.status.follow.state == 'NotFollowing'))"
            - fieldPath: ".spec.follow"
              message: "follow is removed while the adopted etcd is running, so two clients could hold the same lock: wait for the condition Adopted"
              rule: "!has(oldSelf.status) || !has(oldSelf.status.clusterID) || !has(oldSelf.spec.follow) || has(self.spec.follow) || !has(self.spec.adoption) || (has(oldSelf.status.adoptedSource) && oldSelf.status.adoptedSource in ['Stopped', 'Released'])"
            - fieldPath: ".spec.restore"
              message: "restore is added or changed on a cluster that has data, but only a new cluster can restore a backup: create another RaftCluster with restore, use revert, or write restore: {}"
              rule: "!has(oldSelf.status) || !has(oldSelf.status.clusterID) || !has(self.spec.restore) || (has(oldSelf.spec.restore) && self.spec.restore == oldSelf.spec.restore) || !(has(self.spec.restore.time) || has(self.spec.restore.revision) || has(self.spec.restore.backup) || has(self.spec.restore.history) || has(self.spec.restore.clusterID) || has(self.spec.restore.cluster) || has(self.spec.restore.__namespace__) || has(self.spec.restore.repository) || has(self.spec.restore.snapshot))"
            - fieldPath: ".spec.follow.promote"
              message: "follow.promote is true in a new cluster: create the cluster without it, wait for the condition Following, and set it then; if this cluster was promoted before, remove follow, and set restore to get its data from its backups"
              rule: "has(self.status) || !has(self.spec.follow) || !self.spec.follow.promote"
            - fieldPath: ".spec.podTemplate"
              message: "podTemplate.volumes refers to the volume claim of a member, which only that member may use: remove it"
              rule: "!has(self.spec.podTemplate.volumes) || self.spec.podTemplate.volumes.all(volume, !has(volume.persistentVolumeClaim) || !volume.persistentVolumeClaim.claimName.matches('^data-.+-[0-8]$') || volume.persistentVolumeClaim.claimName.substring(5, volume.persistentVolumeClaim.claimName.size() - 2) != self.metadata.name)"
      selectableFields:
        - jsonPath: ".spec.version"
      served: true
      storage: true
      subresources:
        scale:
          labelSelectorPath: ".status.selector"
          specReplicasPath: ".spec.replicas"
          statusReplicasPath: ".status.replicas"
        status: {}
