/** Completion scripts. Only the names of modules and nodes need a process, which asks the control plane. */
import type { CommandHelp } from "../programs.ts";

const NAMED = ["module", "node"];

/**
 * For bash and zsh: sets `subcommands` and `flags` from the words typed so far, and `kind` if a
 * name comes next.
 */
function lookup(commands: readonly CommandHelp[], typedWords: string): string {
  const cases = commands.map(({ path, subcommands, options, operand = "" }) => {
    const kind = NAMED.includes(operand) ? operand : "";
    return `      " ${path}") subcommands="${subcommands.join(" ")}" flags="${options.join(" ")}" kind=${kind} ;;`;
  });
  const nodeOptions = commands.flatMap(({ path, nodeOptions = [] }) =>
    nodeOptions.map((option) => `" ${path} ${option}"`),
  );
  return `  local word previous="" cluster="" matched="" subcommands="" flags="" kind=""
  for word in mirrorfarm ${typedWords}; do
    case $previous in --cluster) cluster=$word ;; -*) ;; *) [[ $word == -* ]] || kind="" ;; esac
    previous=$word
    case "$matched $word" in
${cases.join("\n")}
      *) continue ;;
    esac
    matched="$matched $word"
  done
  case "$matched $previous" in
    ${['*" --node"', ...nodeOptions].join(" | ")}) kind=node ;;
    *" --module") kind=module ;;
  esac`;
}

const names = (option: string): string =>
  `$(timeout 3 mirrorfarm \${cluster:+${option}} $kind ls --quiet 2>/dev/null)`;

export const bashCompletion = (commands: readonly CommandHelp[]): string => `_mirrorfarm() {
${lookup(commands, `"\${COMP_WORDS[@]:1:COMP_CWORD-1}"`)}
  local candidates=$subcommands
  if [[ $2 == -* ]]; then candidates=$flags
  elif [[ $kind ]]; then candidates=${names('--cluster="$cluster"')}; fi
  mapfile -t COMPREPLY < <(compgen -W "$candidates" -- "$2")
}
complete -o default -F _mirrorfarm mirrorfarm
`;

export const zshCompletion = (commands: readonly CommandHelp[]): string => `#compdef mirrorfarm
${lookup(commands, "$words[2,CURRENT-1]")}
  if [[ $PREFIX == -* ]]; then compadd -- $=flags
  elif [[ -n $kind ]]; then compadd -- ${names("--cluster=$cluster")}
  else compadd -- $=subcommands || _files; fi
`;
