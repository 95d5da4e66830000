#!/bin/sh
# Creates the user. It stays when the package is removed, because the data stays.
set -e
getent group holdfast >/dev/null || groupadd --system holdfast
getent passwd holdfast >/dev/null || useradd --system --gid holdfast --no-create-home \
    --home-dir /var/lib/holdfast --shell /usr/sbin/nologin holdfast
