#!/bin/sh
# postinst: a new installation does not start the service, because the first start fixes each pool's k and m.
set -e
# This loads the question that a purge asks.
# shellcheck source=/dev/null
. /usr/share/debconf/confmodule
[ "$1" = configure ] || exit 0
if [ -z "$2" ]; then
  /usr/share/kofn/setup.sh
  echo "kofn: for a cluster, run \`kofn init --start\` on one host and \`kofn join\` on the others" >&2
  echo "kofn: for a trial, look at /etc/kofn/kofn.yaml and run \`systemctl enable --now kofn\`" >&2
fi
if [ -d /run/systemd/system ]; then
  systemctl daemon-reload || true
  [ -z "$2" ] || deb-systemd-invoke try-restart kofn.service || true
fi
