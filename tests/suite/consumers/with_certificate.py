"""Uses etcd3gw with the certificate of the user `openstack`. Prints "passed" at the end.

The arguments are the URL of a member, and a directory with ca.crt, openstack.crt and openstack.key.
"""

import sys
from urllib.parse import urlsplit

from etcd3gw.client import Etcd3Client
from etcd3gw.exceptions import Etcd3Exception

url, directory = urlsplit(sys.argv[1]), sys.argv[2]
assert url.hostname and url.port, url
client = Etcd3Client(
    host=url.hostname,
    port=url.port,
    protocol=url.scheme,
    ca_cert=f"{directory}/ca.crt",
    cert_cert=f"{directory}/openstack.crt",
    cert_key=f"{directory}/openstack.key",
    timeout=10,
)
assert client.status()["version"] and len(client.members()) == 1

lease = client.lease(ttl=60)
assert client.create("/openstack/node", "up", lease=lease)
assert not client.create("/openstack/node", "up")
assert lease.keys() == [b"/openstack/node"] and lease.refresh() == 60 and lease.revoke()
assert client.get("/openstack/node") == []

try:
    client.put("/elsewhere", "")
except Etcd3Exception as refusal:
    assert "etcdserver: permission denied" in str(refusal.detail_text), refusal.detail_text
else:
    raise AssertionError("a key of others was written")
print("passed")
