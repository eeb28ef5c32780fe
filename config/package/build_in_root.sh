#!/usr/bin/env bash
# build_in_root.sh ARCH RELEASE [pack]: runs `./run package` in a new Debian root, and removes that root again.
# A cross build needs this too, because Debian's ISA-L for another architecture replaces the machine's own.
# With `pack`, the root also makes the other downloads of a release. KOFN_APT_SOURCES may hold lines of a sources.list.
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
toolchain=/kofn/.cache/toolchain/$arch
inside="--chrooted-customize-hook=env -i PATH=$toolchain/bin:/usr/sbin:/usr/bin:/sbin:/bin"
inside+=" SOURCE_DATE_EPOCH=$epoch KOFN_OWN_ROOT=1"
steps=("$inside dpkg --add-architecture $arch" "$inside /kofn/run package $arch"
  "$inside dpkg-query -W >/out/installed && sed 's,^,toolchain/,' $toolchain/versions >>/out/installed")
[ "${3:-}" != pack ] || steps+=("$inside python3 -B /kofn/config/package/release/pack.py /kofn/$dir/kofn.deb /out")
mapfile -t sources < <(grep -vE '^\s*(#|$)' <<<"${KOFN_APT_SOURCES:-}")
# The compiler comes from the same snapshot, as another suite.
[[ ${sources[*]} != *check-valid-until=no* ]] || steps+=('--aptopt=Acquire::Check-Valid-Until "false"')
# shellcheck disable=SC2016 # mmdebstrap gives each hook the root as $1.
"${as_root[@]}" env TMPDIR=/var/tmp mmdebstrap --variant=apt --dpkgopt=force-unsafe-io \
  --customize-hook='mkdir "$1/kofn" "$1/out"' --customize-hook='config/package/local_settings.sh "$1"' \
  --customize-hook='cp -r run .python-version CMakeLists.txt LICENSE *.md codec config docker docs server storage "$1/kofn"' \
  "${steps[@]}" --customize-hook="cp \"\$1\"/out/* \"\$1\"/kofn/$dir/kofn.deb $dir" \
  "${suites[$2]}" /dev/null "${sources[@]}" </dev/null >"$dir/run.log" 2>&1 || { tail -n 60 "$dir/run.log" >&2; exit 1; }
