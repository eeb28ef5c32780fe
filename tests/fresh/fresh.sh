#!/usr/bin/env bash
# fresh.sh [12-root|12-sudo|13-root|13-sudo]...: runs `./run demo` and `./run test` in new minimal Debian systems.
# It needs root. A system gets this checkout's files and an empty .git, but not git itself. Only a failed one is kept.
set -euo pipefail
cd -P "$(dirname "$0")/../.."
suites=([12]=bookworm [13]=trixie)

# enter ROOT RELEASE USER: runs in namespaces of its own, which take its mounts and processes with them.
# shellcheck disable=SC2317,SC2329 # A new shell calls it.
enter() {
  mount --bind "$1" "$1"
  cd "$1"
  mount -t proc none proc
  mount --rbind /dev dev
  mount --rbind /sys sys
  [ "$2" = 12 ] || mount -t tmpfs none tmp # Debian 13 has /tmp in memory.
  # After a chroot the kernel would refuse user namespaces, which some tests need.
  pivot_root . mnt
  umount --lazy /mnt
  # This shell stays as process 1 and reaps orphans.
  env -i /bin/su --login "$3" -c 'ulimit -Sn 1024 && cd /usr/src/kofn && ./run demo && ./run test' || exit
}

# create ROOT RELEASE USER
create() {
  local options=(--quiet --variant=minbase --dpkgopt=force-unsafe-io)
  [ "$3" = root ] || options+=(--include=sudo)
  unshare --mount mmdebstrap "${options[@]}" "${suites[$2]}" "$1"
  config/package/local_settings.sh "$1"
  echo "127.0.0.1 localhost $HOSTNAME" >"$1/etc/hosts"
  mkdir -p "$1/usr/src/kofn/.git"
  git ls-files -z --cached --others --exclude-standard | tar -c --null --ignore-failed-read -T - | tar -x -C "$1/usr/src/kofn"
  if [ "$3" != root ]; then
    chroot "$1" useradd --create-home --shell /bin/bash --groups sudo "$3"
    echo "Defaults:$3 !authenticate" >"$1/etc/sudoers.d/$3"
  fi
  chroot "$1" chown -R "$3:" /usr/src/kofn
}

[ $# -gt 0 ] || set -- {12,13}-{root,sudo}
for system in "$@"; do
  [[ $system =~ ^1[23]-(root|sudo)$ ]] ||
    { echo "there is no system \`$system\`; choose from" {12,13}-{root,sudo} >&2; exit 2; }
done
unshare --mount --pid --fork true || { echo "it needs the right to make namespaces"; exit 77; }
status=0
for system in "$@"; do
  work=$(mktemp -d /var/tmp/kofn-fresh.XXXXXX)
  trap 'rm -rf --one-file-system "$work"' EXIT
  user=${system#*-}
  arguments=("$work/root" "${system%-*}" "${user/sudo/anna}")
  echo "$system: installing Debian"
  create "${arguments[@]}"
  if unshare --mount --pid --kill-child bash -ec "$(declare -f enter); enter ${arguments[*]@Q}" </dev/null; then
    echo "$system: both commands pass"
    rm -rf --one-file-system "$work"
  else
    printf 'failed: %s\nkept: %s has that system\n' "$system" "$work/root"
    status=1
  fi
  trap - EXIT
done
exit "$status"
