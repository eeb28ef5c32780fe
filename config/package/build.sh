#!/usr/bin/env bash
# build.sh ARCH RELEASE: makes the package on this system. `./run package` calls it with the toolchain for ARCH on PATH.
# The path of the checkout stays out of the program, so the same commit, compiler and libraries give the same bytes.
set -euo pipefail
umask 022 # cpack records the modes of its own files.
cd -P "$(dirname "$0")/../.."
arch=$1
dir=build-package/$2-$arch
toolchain=.cache/toolchain/$arch
eval "$(dpkg-architecture --force --host-arch "$arch" --print-set 2>/dev/null)" # for dpkg-shlibdeps
options=(--toolchain "$PWD/$toolchain/target.cmake" -DCMAKE_BUILD_TYPE=Release -DKOFN_TESTS=OFF -DCMAKE_SKIP_RPATH=ON
  -DCMAKE_C_FLAGS="\"-ffile-prefix-map=$PWD=.\"" -DCMAKE_EXE_LINKER_FLAGS= -DKOFN_PYTHON="$PWD/$toolchain/bin/python3"
  -DCPACK_DEBIAN_PACKAGE_ARCHITECTURE="$arch")
# Ninja would keep the objects of another compiler.
cmp -s "$toolchain/versions" "$dir/toolchain" || rm -rf "$dir"
mkdir -p "$dir"
cp "$toolchain/versions" "$dir/toolchain"
rm -f "$dir/kofn.deb"
{ cmake -S . -B "$dir" -G Ninja "${options[@]}" && ninja -C "$dir" -j "$(nproc)" package; } >"$dir/run.log" 2>&1 ||
  { tail -n 60 "$dir/run.log" >&2; exit 1; }
