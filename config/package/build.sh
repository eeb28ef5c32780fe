#!/usr/bin/env bash
# build.sh ARCH RELEASE: makes the package on this system, with Debian's hardening flags. `./run package` calls it.
# The flags keep the path of the checkout out of the program, so the same commit and libraries give the same bytes.
set -euo pipefail
umask 022 # cpack records the modes of its own files.
cd -P "$(dirname "$0")/../.."
arch=$1
dir=build-package/$2-$arch
eval "$(dpkg-architecture --force --host-arch "$arch" --print-set 2>/dev/null)"
export DEB_BUILD_MAINT_OPTIONS='hardening=+all reproducible=-fixfilepath,-fixdebugpath' DEB_CFLAGS_MAINT_STRIP=-g
flags="$(dpkg-buildflags --get CPPFLAGS) $(dpkg-buildflags --get CFLAGS) -DNDEBUG \"-ffile-prefix-map=$PWD=.\""
options=(-DCMAKE_BUILD_TYPE=None -DKOFN_TESTS=OFF -DCMAKE_C_FLAGS="$flags" -DCMAKE_SKIP_RPATH=ON
  -DCMAKE_EXE_LINKER_FLAGS="$(dpkg-buildflags --get LDFLAGS)" -DCPACK_DEBIAN_PACKAGE_ARCHITECTURE="$arch")
if [ "$arch" != "$DEB_BUILD_ARCH" ]; then
  export PKG_CONFIG_LIBDIR=/usr/lib/$DEB_HOST_MULTIARCH/pkgconfig:/usr/share/pkgconfig CC=$DEB_HOST_GNU_TYPE-gcc
  options+=(-DCMAKE_SYSTEM_NAME=Linux -DCMAKE_SYSTEM_PROCESSOR="$DEB_HOST_GNU_CPU"
    -DCMAKE_CROSSCOMPILING_EMULATOR="qemu-$DEB_HOST_GNU_CPU")
fi
mkdir -p "$dir"
rm -f "$dir/kofn.deb"
{ cmake -S . -B "$dir" -G Ninja "${options[@]}" && ninja -C "$dir" -j "$(nproc)" package; } >"$dir/run.log" 2>&1 ||
  { tail -n 60 "$dir/run.log" >&2; exit 1; }
