#!/bin/sh
# Installs the lockfile of a commit in TARGET, which appears only when it is complete.
#   install-dependencies.sh REPOSITORY COMMIT TARGET
set -eu
repository=$1 commit=$2 target=$3

# npm inherits the descriptor, so the lock is held for as long as npm writes.
exec 9>"$target.lock"
flock 9
[ ! -e "$target" ] || exit 0

rm -rf "$target.partial"
mkdir "$target.partial"
cd "$target.partial"
for file in package.json package-lock.json; do git -C "$repository" show "$commit:$file" >"$file"; done
# npm has cached most packages for this checkout. --prefix and --include override inherited settings.
npm ci --ignore-scripts --prefer-offline --prefix . --include=dev --include=optional \
  --no-audit --no-fund --no-update-notifier --loglevel error
mv "$target.partial" "$target"
