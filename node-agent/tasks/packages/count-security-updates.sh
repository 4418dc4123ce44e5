# Prints the number of pending security updates, and the time of the newest package list in seconds.
# It uses no network, and keeps apt's cache in memory.
# shellcheck shell=sh
set -e
export LC_ALL=C
if command -v apt-get > /dev/null; then
  listed=$(stat -Lc %Y /var/lib/apt/lists/*Release /var/lib/apt/lists/*Packages* 2> /dev/null | sort -n | tail -n 1)
  pending=$(apt-get --simulate -o Dir::Cache::pkgcache= -o Dir::Cache::srcpkgcache= --with-new-pkgs upgrade)
  pattern='^Inst [^(]*([^)]*security'
else
  listed=$(stat -c %Y /var/cache/*dnf*/*/repodata/repomd.xml | sort -n | tail -n 1)
  pending=$(dnf --quiet --cacheonly repoquery --upgrades --security --latest-limit=1)
  pattern=.
fi
echo "$(echo "$pending" | grep -ci "$pattern") $listed"
