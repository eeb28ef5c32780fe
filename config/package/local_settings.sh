#!/usr/bin/env bash
# local_settings.sh ROOT: gives a new Debian root the settings with which this machine reaches its sources of packages.
set -euo pipefail
umask 022
# pip needs these behind a proxy that signs HTTPS. Installing ca-certificates in the root makes them take effect.
for path in /usr/local/share/ca-certificates /etc/pip.conf; do
  [ ! -e "$path" ] || cp -rL --parents "$path" "$1"
done
# The index of Debian's testing expires after a week. A machine whose mirror is a snapshot has this setting.
apt-config dump Acquire::Check-Valid-Until >"$1/etc/apt/apt.conf.d/50local-settings"
