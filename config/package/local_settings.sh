#!/usr/bin/env bash
# local_settings.sh ROOT: gives a new Debian root this machine's own certificate authorities and its settings for pip.
# pip needs them behind a proxy that signs HTTPS. They take effect when the package ca-certificates is installed there.
set -euo pipefail
umask 022
for path in /usr/local/share/ca-certificates /etc/pip.conf; do
  [ ! -e "$path" ] || cp -rL --parents "$path" "$1"
done
