# Generated from crates/planner/src/crd.rs by `UPDATE_GOLDENFILES=1 cargo test -p planner definition`.
apiVersion: "apiextensions.k8s.io/v1"
kind: "CustomResourceDefinition"
metadata:
  name: "raftbackups.raft.holdfast.dev"
spec:
  group: "raft.holdfast.dev"
  names:
    kind: "RaftBackup"
    plural: "raftbackups"
    singular: "raftbackup"
  scope: "Namespaced"
  versions:
    - additionalPrinterColumns:
        - jsonPath: ".spec.cluster"
          name: "Cluster"
          type: "string"
        - jsonPath: ".status.conditions[?(@.type==\"Complete\")].reason"
          name: "Status"
          type: "string"
        - jsonPath: ".status.revision"
          name: "Revision"
          type: "string"
        - jsonPath: ".status.expiresAt"
          name: "Expires"
          type: "string"
        - jsonPath: ".metadata.creationTimestamp"
          name: "Age"
          type: "date"
      name: "v1alpha1"
      schema:
        openAPIV3Schema:
          description: "A named backup: a full backup of a RaftCluster that is taken on request and kept for `spec.keepDays`, for example before a migration. If you delete the RaftBackup, the backup expires by the cluster's `spec.backup.keep`."
          properties:
            spec:
              description: null
              properties:
                cluster:
                  description: "Name of the RaftCluster, in the same namespace. That cluster must have `spec.backup`."
                  maxLength: 40
                  type: "string"
                keepDays:
                  default: 30
                  description: "Number of days for which the backup is kept after it was taken. You can change it as long as the backup exists."
                  maximum: 3660.0
                  minimum: 1.0
                  type: "integer"
              required:
                - "cluster"
              type: "object"
              x-kubernetes-validations:
                - message: "spec.cluster cannot change, because the backup exists: create another RaftBackup"
                  rule: "self.cluster == oldSelf.cluster"
            status:
              default:
                observedGeneration: 0
              description: "Status of the backup."
              properties:
                conditions:
                  default: []
                  description: "The conditions `Complete`, `KeepDaysApplied` and `Ready`, and `Stalled` if the backup is missing or damaged."
                  items:
                    description: "A condition of a backup."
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
                        description: "`Complete`, `KeepDaysApplied`, `Ready` or `Stalled`."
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
                expiresAt:
                  description: "When the backup expires."
                  format: "date-time"
                  type: "string"
                observedGeneration:
                  default: 0
                  description: "Generation of the specification that this status describes."
                  format: "int64"
                  type: "integer"
                repository:
                  description: "Settings for reading that repository. A restore uses them if the cluster's `spec.backup.url` has changed since, so keep the Secrets that they refer to."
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
                  description: "Revision of the cluster in the backup."
                  type: "string"
                sizeBytes:
                  description: "Size of the backup in bytes."
                  type: "string"
                snapshot:
                  description: "Full name of the backup in the repository. You can use it in `spec.restore.backup`, also after this object is gone."
                  type: "string"
                time:
                  description: "When the backup was taken."
                  format: "date-time"
                  type: "string"
                url:
                  description: "URL of the repository that holds the backup."
                  type: "string"
                verifiedAt:
                  description: "When the leader last read the whole backup and found its checksums correct. Small backups are read more often than this shows."
                  format: "date-time"
                  type: "string"
              type: "object"
          required:
            - "spec"
          title: "RaftBackup"
          type: "object"
          x-kubernetes-validations:
            - message: "metadata.name is longer than 63 characters, and the backup is stored under it: choose a shorter name"
              rule: "self.metadata.name.size() <= 63"
      served: true
      storage: true
      subresources:
        status: {}
