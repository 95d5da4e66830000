#!/bin/sh
# Stops the member when the package is removed, and not when it is upgraded. dpkg passes "remove",
# and rpm the number of versions that remain.
if [ -d /run/systemd/system ] && { [ "$1" = remove ] || [ "$1" = 0 ]; }; then
    systemctl disable --now holdfast.service || true
fi
