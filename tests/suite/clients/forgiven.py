"""Calls a member with gRPC's C core and over WebSocket. Arguments: its address, and its socket."""

import json
import sys

import grpc  # type: ignore[import-untyped]
import websocket

SECONDS = 20


def put(target: str, value: bytes, compression: grpc.Compression | None = None) -> None:
    """Puts the key `k`. The length of the value is a varint of four bytes."""
    digits = [len(value) >> shift & 0x7F | 0x80 for shift in (0, 7, 14)] + [len(value) >> 21]
    with grpc.insecure_channel(target, [("grpc.enable_http_proxy", 0)]) as channel:
        call = channel.unary_unary("/etcdserverpb.KV/Put")
        for _ in range(2):
            call(b"\x0a\x01k\x12" + bytes(digits) + value, SECONDS, compression=compression)


def main(address: str, socket: str) -> None:
    watch = websocket.create_connection(f"ws://{address}/v3/watch", SECONDS)
    watch.send(json.dumps({"create_request": {"key": "aw=="}}))
    assert json.loads(watch.recv())["result"]["created"]
    put(f"ipv4:{address},{address}", b"v")
    assert json.loads(watch.recv())["result"]["events"][0]["kv"]["value"] == "dg=="
    watch.close()

    put(f"unix://{socket}", b"v")
    put(address, b"v" * 1_000_000, grpc.Compression.Gzip)
    try:
        put(address, b"v" * 100_000_000, grpc.Compression.Gzip)
    except grpc.RpcError as error:
        assert error.code() == grpc.StatusCode.RESOURCE_EXHAUSTED, error
    else:
        raise AssertionError("a request expands without a limit")


main(*sys.argv[1:])
