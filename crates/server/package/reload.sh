#!/bin/sh
# Tells systemd of the changed unit. The package starts and restarts no member: a first start without
# settings would found a cluster of one, and members must restart one at a time.
if [ -d /run/systemd/system ]; then
    systemctl daemon-reload || true
fi
