#!/usr/bin/env bash
# toolchain.sh DIR ARCH: unpacks GCC for the target ARCH, Python and CMake into DIR, unless DIR has them already.
#
# GCC and Python come from Debian 14, by way of the machine's own mirror, and apt verifies them with Debian's keys. They
# run with their own C library, but GCC compiles and links against the machine's. pip verifies CMake by the hashes below.
# The script needs no root, and installs nothing outside DIR.
#
#   DIR/bin           the programs; the compiler is TRIPLET-gcc, and for the machine's own ARCH also gcc and cc
#   DIR/target.cmake  the file for `cmake --toolchain`
#   DIR/versions      the unpacked packages
set -euo pipefail
umask 022
suite=forky
gcc=16
cmake="cmake==4.4.5
  --hash=sha256:85625a9b6d5e88ff99c7eb79123d85570844e77ac076366cf75c609cc0b1b579
  --hash=sha256:25fc8469e67857124ef10c002331c0ab416eb7b8d9e1d6e4c58e84e730013ece"
version_file=$(dirname "$0")/../../.python-version
python=python$(<"$version_file")
declare -A cpus=([amd64]=x86_64 [arm64]=aarch64)

die() {
  printf 'toolchain: %s\n' "$*" >&2
  exit 1
}

# download PACKAGE...: fetches them and all that they depend on into $work/archives. apt keeps its state in $work.
download() {
  local mirror apt
  # shellcheck disable=SC2016 # apt expands it.
  mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Label: Debian' | sed -n '/^cdrom:/!p' | sed -n 1p)
  [ -n "$mirror" ] || die "apt knows no mirror of Debian; add one to its sources, and run \`apt-get update\`"
  echo "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg target=Packages] $mirror $suite main" >"$work/sources.list"
  mkdir -p "$work"/{lists,archives}/partial "$work/none"
  : >"$work/status"
  # apt reads this after the machine's settings. Their hooks, pins and default release are meant for its own packages.
  cat >"$work/apt.conf" <<CONF
#clear APT::Update;
#clear APT::Default-Release;
#clear APT::Architectures;
Dir::Etc { SourceList "$work/sources.list"; SourceParts "$work/none"; Preferences "/dev/null"; PreferencesParts "$work/none"; };
Dir::State { Lists "$work/lists"; status "$work/status"; extended_states "$work/states"; };
Dir::Cache { Archives "$work/archives"; pkgcache "$work/cache"; srcpkgcache ""; };
APT::Architectures { "$own"; };
Acquire::Retries "3";
CONF
  apt=(apt-get -qq -c "$work/apt.conf")
  "${apt[@]}" --error-on=any update || die "apt could not read the suite $suite of $mirror"
  "${apt[@]}" install --download-only --no-install-recommends "$@" || die "apt could not download $*"
}

unpack() {
  local deb
  for deb in "$work"/archives/*.deb; do
    # The cross compiler would prefer this C library to the machine's.
    [[ ${deb##*/} != libc6-*-cross_* ]] || continue
    dpkg-deb --extract "$deb" "$dir"
    dpkg-deb --show "$deb" >>"$dir/versions"
  done
}

# relocate: replaces each program by a script that starts it with the loader and the libraries in $dir. A program finds
# its other files from the name that it is given, except Python's copy of pip.
relocate() {
  local libraries=$dir/usr/lib/${cpus[$own]}-linux-gnu programs program
  mapfile -d '' programs < <(find "$dir"/usr/{bin,libexec} -type f -executable ! -name '*.so' -print0)
  for program in "${programs[@]}"; do
    [ "$(head -c 4 "$program")" = $'\177ELF' ] || continue
    mv "$program" "$program.elf"
    # shellcheck disable=SC2016 # The new script expands it.
    printf '#!/bin/bash\nexec %q --library-path %q --argv0 "$0" %q "$@"\n' "$libraries"/ld-linux-*.so.? "$libraries" \
      "$program.elf" >"$program"
    chmod +x "$program"
  done
  echo "build_time_vars['WHEEL_PKG_DIR'] = __file__.rpartition('/lib/')[0] + '/share/python-wheels'" |
    tee -a "$dir/usr/lib/$python"/_sysconfigdata_*.py >/dev/null
}

link_compiler() {
  local tool
  mkdir "$dir/bin" "$dir/binutils"
  for tool in ar nm objcopy objdump ranlib readelf strip; do ln -s "../usr/bin/$triplet-$tool" "$dir/bin/"; done
  for tool in as ld; do ln -s "../usr/bin/$triplet-$tool" "$dir/binutils/$tool"; done
  # The version is in the file so that ccache notices a new one.
  printf '#!/bin/bash\n# %s\nexec %q --sysroot=/ %q "$@"\n' "$(grep "^gcc-$gcc-${triplet/_/-}\s" "$dir/versions")" \
    "$dir/usr/bin/$triplet-gcc-$gcc" "-B$dir/binutils/" >"$dir/bin/$triplet-gcc"
  chmod +x "$dir/bin/$triplet-gcc"
  echo "set(CMAKE_C_COMPILER \${CMAKE_CURRENT_LIST_DIR}/bin/$triplet-gcc)" >"$dir/target.cmake"
  if [ "$arch" = "$own" ]; then
    for tool in gcc cc; do ln -s "$triplet-gcc" "$dir/bin/$tool"; done
  else
    cat >>"$dir/target.cmake" <<CMAKE
set(CMAKE_SYSTEM_NAME Linux)
set(CMAKE_SYSTEM_PROCESSOR ${cpus[$arch]})
set(CMAKE_CROSSCOMPILING_EMULATOR qemu-${cpus[$arch]})
set(ENV{PKG_CONFIG_LIBDIR} /usr/lib/$triplet/pkgconfig:/usr/share/pkgconfig)
CMAKE
  fi
}

link_python() {
  # A venv that was made through a symbolic link would look for the standard library beside the link.
  printf '#!/bin/bash\nexec %q "$@"\n' "$dir/usr/bin/$python" >"$dir/bin/python3"
  chmod +x "$dir/bin/python3"
  "$dir/bin/python3" -I -m compileall -q "$dir/usr/lib/$python"
}

install_cmake() {
  local pip=("$dir"/usr/share/python-wheels/pip-*.whl)
  echo "${cmake//$'\n'/}" >"$work/cmake.txt"
  "$dir/bin/python3" -I "${pip[0]}/pip" install --quiet --disable-pip-version-check --root-user-action=ignore --no-cache-dir \
    --only-binary=:all: --require-hashes -r "$work/cmake.txt" --target "$dir/wheel" || die "pip could not download CMake"
  ln -s ../wheel/cmake/data/bin/{cmake,cpack,ctest} "$dir/bin/"
  sed -n 's/==/\t/p' <<<"$cmake" >>"$dir/versions"
}

[[ $# = 2 && -n $1 && $2 =~ ^(amd64|arm64)$ ]] || die "usage: toolchain.sh DIR amd64|arm64"
own=$(dpkg --print-architecture) arch=$2 triplet=${cpus[$2]}-linux-gnu
[ -n "${cpus[$own]:-}" ] || die "there is none for $own; put GCC $gcc, CMake 4.4 and $python on PATH"
mkdir -p "$1"
dir=$(realpath "$1")
exec 9<"$dir"
flock 9
# The programs hold the path of DIR. This file gets its content last, so the next run repeats an interrupted one.
wanted="$dir $arch $python $(sha256sum <"$0")"
[ "$(cat "$dir/made-for" 2>/dev/null)" != "$wanted" ] || exit 0
[[ -e $dir/made-for || -z $(ls -A "$dir") ]] || die "$dir holds other files; name a new folder"
echo "installing: GCC $gcc for $arch, CMake and $python into $1"
: >"$dir/made-for"
find "$dir" -mindepth 1 ! -name made-for -delete
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
chmod 755 "$work" # Under root, apt downloads as the user _apt.
download "gcc-$gcc-${triplet/_/-}" "$python-venv"
unpack
relocate
link_compiler
link_python
install_cmake
echo "$wanted" >"$dir/made-for"
