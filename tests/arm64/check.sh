#!/usr/bin/env bash
# check.sh: what has no processor here: the layers below the network are compiled for arm64 with warnings as errors, and its XOR
# kernels run under emulation. Exit status 77: the cross compiler or the emulator cannot be had.
set -euo pipefail
shopt -s globstar
cd "$(dirname "$0")/../.."
packages=(ca-certificates libc6-dev-arm64-cross qemu-user-static)
./run packages "${packages[@]}" >/dev/null 2>&1 || { echo "${packages[*]} cannot be installed"; exit 77; }
config/package/toolchain.sh .cache/toolchain/arm64 arm64 || { echo "the cross compiler cannot be installed"; exit 77; }
PATH=$PWD/.cache/toolchain/arm64/bin:$PATH
dir=$(mktemp -d)
trap 'rm -rf "$dir"' EXIT
# Headers that are the same everywhere, without those of this machine's C library.
mkdir "$dir/include"
cp -r /usr/include/isa-l* /usr/include/{yaml,xxhash,zstd}.h /usr/include/openssl "$dir/include/"
cp -r /usr/include/"$(uname -m)-linux-gnu"/openssl/. "$dir/include/openssl/"
libc=/usr/aarch64-linux-gnu
flags=(-std=gnu23 -D_GNU_SOURCE -DKOFN_VERSION='""' -I. -isystem "$dir/include" -isystem "$libc/include" "-B$libc/lib/" -O2
  -fzero-init-padding-bits=all -Wall -Wextra -Werror -Wno-unused-parameter -Wno-missing-field-initializers)
count=0
for f in {config,codec,storage/protocol,storage/object}/**/*.c; do
  aarch64-linux-gnu-gcc "${flags[@]}" -fsyntax-only "$f"
  count=$((count + 1))
done
aarch64-linux-gnu-gcc "${flags[@]}" -static tests/arm64/xor_neon.c codec/xor/neon.c codec/xor/portable.c -o "$dir/xor_neon"
qemu-aarch64-static "$dir/xor_neon"
aarch64-linux-gnu-gcc "${flags[@]}" -static tests/arm64/crc64_pmull.c codec/sum/crc64.c -o "$dir/crc64_pmull"
qemu-aarch64-static "$dir/crc64_pmull"
aarch64-linux-gnu-gcc "${flags[@]}" -fhardened -mbranch-protection=pac-ret+bti -DWITHOUT_JANSSON -static-pie \
  tests/unit/storage/fiber/*.c tests/unit/storage/object/fake_env.c storage/fiber/*.c storage/object/origin.c -o "$dir/fibers"
qemu-aarch64-static "$dir/fibers"
echo "$count files compile for arm64; its XOR and CRC64 kernels and its fibers are right"
