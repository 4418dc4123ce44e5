#!/bin/bash
# read-logins.sh once|watch. Prints the files that decide who may log in, as NUL-terminated names and
# contents. An empty name ends a report. `watch` reports until its input closes, with no files if none
# has changed. It uses only builtins, so an idle machine starts no program.
export LC_ALL=C
shopt -s nullglob dotglob

SYSTEM_BYTES_MAX=8000000
KEY_BYTES_MAX=262144
INCLUDE_DEPTH_MAX=16
UNSETTLED_POLLS_MAX=2
SETTLE_SECONDS=0.3

# add NAME PATH BYTES. Fails for an unreadable file, which must not look like a deleted one.
add() {
  content=
  [ -f "$2" ] || return 0
  # `read` has one status for an error and for the end of the file.
  { IFS= read -r -d '' -n "$3" content || [[ -n $content || ! -s $2 ]]; } < "$2" || return 1
  items+=("$1" "$content")
}

# flatten PATH MATCH-LINE DEPTH. A `Match` without criteria returns to the global section.
flatten() {
  local line keyword value words pattern file match=$2
  [[ -f $1 && $1 != /etc/mirrorfarm/* ]] && (($3 < INCLUDE_DEPTH_MAX)) || return 0
  while read -r line || [ -n "$line" ]; do
    [[ $line =~ ^([[:alpha:]]+)[[:space:]=]+(.*)$ ]] || continue
    keyword=${BASH_REMATCH[1],,} value=${BASH_REMATCH[2]}
    # Bash before 5.1 would write a here-string to a file.
    set -f
    # shellcheck disable=SC2206
    words=(${value//\"/})
    set +f
    case $keyword in
      include)
        for pattern in "${words[@]}"; do
          [[ $pattern == /* ]] || pattern=/etc/ssh/$pattern
          for file in $pattern; do
            flatten "$file" "$match" $(($3 + 1))
            sshd+=$match$'\n'
          done
        done
        continue
        ;;
      match) match="match $value" ;;
      authorizedkeysfile | trustedusercakeys) key_files+=("${words[@]}") ;;
    esac
    sshd+="$keyword $value"$'\n'
  done < "$1"
}

# A home that is missing or empty may be an unmounted share, so its keys are unknown.
add_keys() {
  local name uid home pattern path item entries
  while IFS=: read -r name _ uid _ _ home _; do
    entries=("$home"/*)
    ((${#entries[@]} > 0)) || items+=("homeless $name" "")
    for pattern in "${key_files[@]}"; do
      pattern=${pattern#%h/}
      path=${pattern//%u/$name}
      path=${path//%U/$uid}
      # A file that all users share is listed once.
      [[ $path != /* || $pattern == *%* || $uid == 0 ]] || continue
      [[ $path == /* ]] || path=$home/$path
      item="keys $name ${path#"$home"/}"
      add "$item" "$path" $KEY_BYTES_MAX || items+=("unreadable ${item#keys }" "")
    done
  done < /etc/passwd
}

collect() {
  local path
  items=() sshd='' key_files=(.ssh/authorized_keys .ssh/authorized_keys2)
  for path in /etc/{machine-id,passwd,shadow,group,sudoers,doas.conf,security/access.conf} /etc/sudoers.d/*; do
    add "$path" "$path" $SYSTEM_BYTES_MAX || exit 1
  done
  flatten /etc/ssh/sshd_config match 0
  items+=(sshd "$sshd")
  add_keys
}

reported='' previous='' unsettled=0
while :; do
  collect
  current=${items[*]}
  # A file that is being rewritten would revoke its keys, so a change waits for the next poll.
  if [[ $1 == once || $current == "$previous" ]] || ((++unsettled > UNSETTLED_POLLS_MAX)); then
    [ "$current" = "$reported" ] || printf '%s\0' "${items[@]}"
    reported=$current unsettled=0
  fi
  printf '\0\0'
  previous=$current
  [ "$1" = watch ] || break
  seconds=$((2 + ${#items[@]} / 500))
  ((unsettled == 0)) || seconds=$SETTLE_SECONDS
  read -r -t "$seconds" || (($? > 128)) || break
done
