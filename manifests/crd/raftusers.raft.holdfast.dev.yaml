# Generated from crates/planner/src/crd.rs by `UPDATE_GOLDENFILES=1 cargo test -p planner definition`.
apiVersion: "apiextensions.k8s.io/v1"
kind: "CustomResourceDefinition"
metadata:
  name: "raftusers.raft.holdfast.dev"
spec:
  group: "raft.holdfast.dev"
  names:
    kind: "RaftUser"
    plural: "raftusers"
    singular: "raftuser"
  scope: "Namespaced"
  versions:
    - additionalPrinterColumns:
        - jsonPath: ".spec.cluster"
          name: "Cluster"
          type: "string"
        - jsonPath: ".status.conditions[?(@.type==\"Ready\")].status"
          name: "Ready"
          type: "string"
        - jsonPath: ".status.conditions[?(@.type==\"Ready\")].reason"
          name: "Status"
          type: "string"
        - jsonPath: ".status.username"
          name: "Username"
          type: "string"
        - jsonPath: ".status.secretName"
          name: "Secret"
          type: "string"
        - jsonPath: ".metadata.creationTimestamp"
          name: "Age"
          type: "date"
      name: "v1alpha1"
      schema:
        openAPIV3Schema:
          description: "A user of a RaftCluster, with its permissions. The operator writes the user's credentials to a Secret. Deleting the RaftUser revokes the access, and deletes no keys."
          properties:
            spec:
              description: null
              properties:
                cluster:
                  description: "Name of the RaftCluster, in the same namespace. That cluster must have `spec.auth`."
                  maxLength: 100
                  type: "string"
                  x-kubernetes-validations:
                    - message: "cluster is not the name of a RaftCluster in this namespace: create the RaftUser beside its cluster, and copy its Secret to other namespaces"
                      rule: "self.matches('^[a-z]([-a-z0-9]{0,38}[a-z0-9])?$')"
                    - message: "cluster cannot change: create another RaftUser"
                      rule: "self == oldSelf"
                permissions:
                  description: "The keys that the user may read or write."
                  items:
                    description: "A permission. Set exactly one of `prefix`, `key` and `allKeys`."
                    properties:
                      access:
                        description: "What the user may do with these keys. Watches need `Read`, and locks need `ReadWrite`."
                        enum:
                          - "Read"
                          - "Write"
                          - "ReadWrite"
                        type: "string"
                      allKeys:
                        description: "If true, every key of the store."
                        type: "boolean"
                      key:
                        description: "A single key."
                        maxLength: 1024
                        type: "string"
                      prefix:
                        description: "All keys that begin with this prefix. Note that `/app` also covers `/apple`, and `/app/` does not."
                        maxLength: 1024
                        type: "string"
                    required:
                      - "access"
                    type: "object"
                    x-kubernetes-validations:
                      - message: "a permission sets none or several of prefix, key and allKeys: keep one of them"
                        rule: "[has(self.prefix), has(self.key), has(self.allKeys) && self.allKeys].filter(given, given).size() == 1"
                      - message: "a prefix or a key is empty: set it, or write allKeys: true for every key"
                        rule: "(!has(self.prefix) || self.prefix != '') && (!has(self.key) || self.key != '')"
                  maxItems: 128
                  type: "array"
                rotation:
                  default:
                    generation: 1
                    overlapSeconds: 86400
                  description: "Rotation of the credentials."
                  properties:
                    generation:
                      default: 1
                      description: "Raise this number to rotate the credentials in the Secret. If the overlap of the previous rotation is not over, the new rotation waits for it."
                      maximum: 2147483647.0
                      minimum: 0.0
                      type: "integer"
                    overlapSeconds:
                      default: 86400
                      description: "The overlap: seconds for which the old credentials keep working after a rotation. A change also applies to an overlap that has already begun."
                      maximum: 31536000.0
                      minimum: 0.0
                      type: "integer"
                  type: "object"
                secret:
                  default: {}
                  description: "The Secret that the operator writes. It has `endpoints`, `username` and `password`. With TLS it also has `ca.crt`, and if the operator issues the cluster's certificates, `tls.crt` and `tls.key`."
                  properties:
                    annotations:
                      additionalProperties:
                        type: "string"
                      description: "Annotations, such as those of a tool that copies Secrets to other namespaces."
                      maxProperties: 16
                      type: "object"
                      x-kubernetes-validations:
                        - message: "annotations contains an invalid name, or one that begins with raft.holdfast.dev/: use names like example.com/team"
                          rule: "self.all(key, !key.startsWith('raft.holdfast.dev/') && key.matches('^([a-z0-9]([-a-z0-9.]*[a-z0-9])?/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$'))"
                    labels:
                      additionalProperties:
                        maxLength: 63
                        type: "string"
                      description: "Labels, in addition to those of the operator."
                      maxProperties: 16
                      type: "object"
                      x-kubernetes-validations:
                        - message: "labels sets a label of the operator (raft.holdfast.dev/*, or name, instance or managed-by of app.kubernetes.io): choose another name"
                          rule: "self.all(key, !key.startsWith('raft.holdfast.dev/') && !(key in ['app.kubernetes.io/name', 'app.kubernetes.io/instance', 'app.kubernetes.io/managed-by']))"
                        - message: "labels contains an invalid label: use names like example.com/team, and values of at most 63 letters, digits, dots, hyphens and underscores"
                          rule: "self.all(key, key.matches('^([a-z0-9]([-a-z0-9.]*[a-z0-9])?/)?[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$') && self[key].matches('^([A-Za-z0-9]([-A-Za-z0-9_.]*[A-Za-z0-9])?)?$'))"
                    name:
                      description: "Name of the Secret. The default is `CLUSTER-user-NAME`."
                      maxLength: 253
                      type: "string"
                      x-kubernetes-validations:
                        - message: "the name of a client's Secret is invalid: use lower-case letters, digits, dots and hyphens"
                          rule: "self.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?([.][a-z0-9]([-a-z0-9]*[a-z0-9])?)*$')"
                  type: "object"
              required:
                - "cluster"
                - "permissions"
              type: "object"
            status:
              default:
                observedGeneration: 0
              description: "Status of the user."
              properties:
                conditions:
                  default: []
                  description: "The condition `Ready`."
                  items:
                    description: "A condition of a user."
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
                        description: "`True` or `False`."
                        type: "string"
                      type:
                        description: "`Ready`."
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
                observedGeneration:
                  default: 0
                  description: "Generation of the specification that this status describes."
                  format: "int64"
                  type: "integer"
                previous:
                  description: "Users from earlier rotations whose credentials still work, because their overlap is not over."
                  items:
                    description: "A user from an earlier rotation."
                    properties:
                      replacedAt:
                        description: "Start of the overlap."
                        format: "date-time"
                        type: "string"
                      username:
                        description: "Name of the user in the store."
                        type: "string"
                    required:
                      - "replacedAt"
                      - "username"
                    type: "object"
                  type: "array"
                rotationGeneration:
                  description: "The `spec.rotation.generation` of the credentials in the Secret."
                  minimum: 0.0
                  type: "integer"
                secretName:
                  description: "Name of the Secret, once it is written."
                  maxLength: 253
                  type: "string"
                username:
                  description: "Name of the user in the store. It changes with each rotation."
                  type: "string"
              type: "object"
          required:
            - "spec"
          title: "RaftUser"
          type: "object"
          x-kubernetes-validations:
            - message: "metadata.name is longer than 55 characters, and must fit into a certificate: choose a shorter name"
              rule: "self.metadata.name.size() <= 55"
            - fieldPath: ".spec.secret"
              message: "secret.name cannot change once the Secret is written: create another RaftUser"
              rule: "!has(oldSelf.status) || !has(oldSelf.status.secretName) || oldSelf.status.secretName == (has(self.spec.secret.name) ? self.spec.secret.name : self.spec.cluster + '-user-' + self.metadata.name) || self.spec.cluster != oldSelf.spec.cluster"
      served: true
      storage: true
      subresources:
        status: {}
