#!/bin/sh
# prerm: a removal stops the service. During an upgrade it runs on until postinst restarts it.
set -e
if [ "$1" = remove ] && [ -d /run/systemd/system ]; then
  deb-systemd-invoke stop kofn.service || true
fi
