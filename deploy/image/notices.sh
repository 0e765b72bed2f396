#!/bin/sh
# Prints the licence notices of the libraries in the binary: notices.sh [TARGET], by default for this machine.
set -eu
export LC_ALL=C
target=${1:-$(rustc --print host-tuple)}
rust=$(rustc --print sysroot)/share/doc/rust

# One line for each linked crate, as `NAME-VERSION|LICENCE|REPOSITORY`. Our own crates have a path after the version.
tree=$(cargo tree --locked --package mcdns --target "$target" --edges normal,no-proc-macro --prefix none \
    --format '{p}|{l}|{r}')
crates=$(echo "$tree" | sed -n 's/ (\*)$//; s/^\([^ ]*\) v\([^ |]*|\)/\1-\2/p' | sort -u)
directories=$(cargo metadata --locked --format-version 1 --filter-platform "$target" |
    grep -o '"manifest_path":"[^"]*"' | cut -d '"' -f 4 | sed 's/Cargo.toml$//')

heading() {
    printf '\n======== %s\n' "$1"
}

# Prints the file $1 under the name $2.
text() {
    printf '\n-------- %s\n\n' "$2"
    cat "$1"
}

echo "mcdns contains the following libraries, each under its own licence."
echo "$crates" | while IFS='|' read -r crate licence repository; do
    directory=$(echo "$directories" | grep -F "/$crate/") || {
        echo "cannot find the source of $crate; if it is vendored, use \`cargo vendor --versioned-dirs\`" >&2
        exit 1
    }
    heading "$crate ($licence) $repository"
    # Code that a crate bundles, such as jemalloc, has its notice in a subdirectory.
    files=$(cd "$directory" && find . -type f ! -name '*.rs' | grep -iE '/(licen[cs]e|copying|copyright|notice)' | sort)
    for file in $files; do
        text "$directory$file" "${file#./}"
    done
    if ! echo "$files" | grep -q '^\./[^/]*$'; then
        text "$rust/licenses/${licence%% *}.txt" "the standard text, because the crate includes none"
    fi
done

heading "The Rust standard library"
sed "s/<[^>]*>//g; s/&#34;/\"/g; s/&#39;/'/g; s/&#60;/</g; s/&#62;/>/g; s/ *$//" "$rust/COPYRIGHT-library.html" | cat -s

case "$target" in
*-linux-gnu)
    heading "The GNU C Library (LGPL-2.1-or-later) https://www.gnu.org/software/libc/"
    echo "To link mcdns with another version of this library, run deploy/image/build.sh in the source of mcdns."
    # Debian has the first two files, and Fedora the others.
    for file in /usr/share/doc/libc6/copyright /usr/share/common-licenses/LGPL-2.1 /usr/share/licenses/glibc/*; do
        if [ -f "$file" ]; then
            text "$file" "${file##*/}"
        fi
    done
    ;;
esac
