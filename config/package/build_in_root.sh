#!/usr/bin/env bash
# build_in_root.sh ARCH RELEASE: runs `./run package` in a new Debian root, and removes that root again.
# A cross build needs this too, because Debian's ISA-L for another architecture replaces the machine's own.
set -euo pipefail
cd -P "$(dirname "$0")/../.."
arch=$1
dir=build-package/$2-$arch
suites=([12]=bookworm [13]=trixie)
epoch=${SOURCE_DATE_EPOCH:-$(git log -1 --format=%ct 2>/dev/null || stat -c %Y CMakeLists.txt)}
as_root=()
[ "$(id -u)" = 0 ] || as_root=(sudo)
mkdir -p "$dir"
rm -f "$dir/kofn.deb"
# shellcheck disable=SC2016 # mmdebstrap gives each hook the root as $1.
"${as_root[@]}" env TMPDIR=/var/tmp mmdebstrap --variant=apt --dpkgopt=force-unsafe-io \
  --customize-hook='mkdir "$1/kofn" && cp -r run CMakeLists.txt *.md codec config docs server storage "$1/kofn"' \
  --chrooted-customize-hook="dpkg --add-architecture $arch" \
  --chrooted-customize-hook="env -i PATH=/usr/sbin:/usr/bin:/sbin:/bin SOURCE_DATE_EPOCH=$epoch KOFN_OWN_ROOT=1 \
    /kofn/run package $arch" \
  --customize-hook="download /kofn/$dir/kofn.deb $dir/kofn.deb" \
  "${suites[$2]}" /dev/null >"$dir/run.log" 2>&1 || { tail -n 60 "$dir/run.log" >&2; exit 1; }
