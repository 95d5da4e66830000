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
          description: "A backup of a RaftCluster that is kept for some time, for example before a migration. Deleting it lets `spec.backup.keep` decide about the backup."
          properties:
            spec:
              description: null
              properties:
                cluster:
                  description: "Name of the RaftCluster, in the same namespace. It needs `spec.backup`."
                  maxLength: 40
                  type: "string"
                keepDays:
                  default: 30
                  description: "Days for which the backup is kept, from the moment at which it was taken. It can be changed as long as the snapshot exists."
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
                  description: "The conditions `Complete`, `KeepDaysApplied` and `Ready`, and `Stalled` if it is missing."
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
                  description: "Until when the backup is kept."
                  format: "date-time"
                  type: "string"
                observedGeneration:
                  default: 0
                  description: "Generation of the specification that this status describes."
                  format: "int64"
                  type: "integer"
                revision:
                  description: "Revision of the cluster in the backup."
                  type: "string"
                sizeBytes:
                  description: "Size of the backup in bytes."
                  type: "string"
                snapshot:
                  description: "Name of the snapshot in the repository. `spec.restore.backup` takes it too."
                  type: "string"
                time:
                  description: "When the backup was taken."
                  format: "date-time"
                  type: "string"
                url:
                  description: "URL of the backup repository."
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
