"""Counts with transactions, and watches a key disappear with its lease."""

import sys

from etcd3gw.client import Etcd3Client


def increment(client: Etcd3Client, key: str) -> int:
    client.create(key, "0")  # Does nothing if the key exists.
    while True:
        [old] = client.get(key)
        new = int(old) + 1
        if client.replace(key, old, str(new)):  # False if another client was faster.
            return new


def main(endpoint: str) -> None:
    host, port = endpoint.rsplit(":", 1)
    client = Etcd3Client(host, int(port), timeout=60)
    key = f"/workers/{increment(client, '/last-worker')}"

    lease = client.lease(ttl=60)  # A real worker calls lease.refresh() every 20 s.
    client.put(key, "up", lease=lease)
    [(value, metadata)] = client.get(key, metadata=True)
    print(key, value.decode())
    lease.revoke()

    event = client.watch_once(key, timeout=60, start_revision=int(metadata["mod_revision"]) + 1)
    print(key, event["type"])


if __name__ == "__main__":
    main(sys.argv[1])
