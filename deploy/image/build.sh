#!/bin/sh
# Builds the static binary that the image is made of: build.sh ARCH PROFILE FOLDER, with ARCH amd64 or arm64, PROFILE a
# profile of cargo (`dist` is what is shipped), and FOLDER for mcdns, its licence notices and its empty state directory.
set -eu
arch=$1 profile=$2 folder=$3

case "$arch" in
amd64) triple=x86_64-unknown-linux-gnu ;;
arm64)
    triple=aarch64-unknown-linux-gnu
    # Some arm64 kernels have pages of 64 KiB, and an allocator built for smaller ones refuses to start there.
    export JEMALLOC_SYS_WITH_LG_PAGE=16
    ;;
*)
    echo "there is no image for $arch" >&2
    exit 1
    ;;
esac
cross=
if [ "$triple" != "$(rustc --print host-tuple)" ]; then
    # Another architecture needs its standard library and, from Debian, its linker.
    cross=$triple
    rustup target add "$triple"
    variable=$(echo "$triple" | tr 'a-z-' 'A-Z_')
    export "CARGO_TARGET_${variable}_LINKER=${triple%%-*}-linux-gnu-gcc"
fi

# Only the last step differs from `cargo install`, so the two share all libraries. Since 2.34, a static glibc resolves
# names without loading modules.
cargo rustc --locked --package mcdns --bin mcdns --profile "$profile" ${cross:+--target "$cross"} \
    -- -C target-feature=+crt-static

case "$profile" in
dev) built=debug ;;
*) built=$profile ;;
esac
install -D "${CARGO_TARGET_DIR:-target}/$cross/$built/mcdns" "$folder/mcdns"
install -d -m 0700 "$folder/state"
install -m 0644 LICENSE "$folder/LICENSE"
deploy/image/notices.sh "$triple" > "$folder/THIRD-PARTY-NOTICES"
