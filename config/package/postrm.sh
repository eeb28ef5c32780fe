#!/bin/sh
# postrm: a removal keeps all data. A purge asks, and keeps it unless the answer is yes.
set -e
case "$1" in
  remove)
    # dpkg purges kofn.yaml before this script can ask, and drives that are kept do not start without their layout.
    [ ! -f /etc/kofn/kofn.yaml ] || cp -p /etc/kofn/kofn.yaml /etc/kofn/kofn.yaml.kept
    [ ! -d /run/systemd/system ] || systemctl daemon-reload || true
    ;;
  purge)
    answer=false
    if [ -e /usr/share/debconf/confmodule ]; then
      # shellcheck source=/dev/null
      . /usr/share/debconf/confmodule
      db_input critical kofn/purge-data || true
      db_go || true
      if db_get kofn/purge-data; then answer=$RET; fi
      db_purge || true
    fi
    rm -f /etc/systemd/system/multi-user.target.wants/kofn.service
    if [ "$answer" = true ]; then
      rm -rf --one-file-system /var/lib/kofn /var/log/kofn /etc/kofn || true
    else
      echo "kofn: the drives, /var/lib/kofn and /etc/kofn stay; the configuration is /etc/kofn/kofn.yaml.kept" >&2
    fi
    ;;
esac
