#!/bin/sh
# Read by the scripts beside it, in the top folder. TARGETARCH names the processor to package for: amd64 or arm64, by default this machine's.
#
#     arch, machine   its names in Debian and in the kernel
#     build           the folder of its objects
#     sysroot         the folder of its libraries; empty for this machine's own
#     cc              its compiler, with flags
# shellcheck disable=SC2034 # for those scripts
setting() { sed -n "s/^$1 *:= *//p" build/config.mk; }

native=$(uname -m | sed 's/x86_64/amd64/; s/aarch64/arm64/')
arch=${TARGETARCH:-$native}
machine=$(echo "$arch" | sed 's/amd64/x86_64/; s/arm64/aarch64/')
case $arch in
"$native") build=build/release sysroot='' cc=$(setting CONFIG_CC) ;;
amd64 | arm64)
    build=build/linux-$arch sysroot=build/linux-$arch/sysroot
    cc="$machine-linux-gnu-gcc --sysroot=$sysroot -B$sysroot/usr/lib/$machine-linux-gnu"
    ;;
*) echo "Cannot compile for $arch here. Set TARGETARCH to amd64 or arm64." >&2; exit 2 ;;
esac
