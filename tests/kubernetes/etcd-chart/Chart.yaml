apiVersion: v2
name: etcd
description: An etcd for the tests of `kubectl raft adopt`, with the names and variables of Bitnami's chart
version: 1.0.0
