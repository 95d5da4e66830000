enabled: true
replicaCount: 3
image: localhost/source-etcd:test
# Password of root. The image has no scripts, so turn authentication on by hand.
rootPassword: ""
# Secret with ca.crt, tls.crt and tls.key.
tlsSecret: ""
preUpgradeJob:
  # Whether a hook removes the members that the chart does not know.
  enabled: true
  image: localhost/adoption-clients:test
