/** Static completion scripts: pressing Tab starts no Node process. */
import type { CommandHelp } from "../programs.ts";

/** For bash and zsh: sets `subcommands` and `flags` from the words typed so far. */
function lookup(commands: readonly CommandHelp[], typedWords: string): string {
  const cases = commands.map(
    ({ path, subcommands, options }) =>
      `      " ${path}") subcommands="${subcommands.join(" ")}" flags="${options.join(" ")}" ;;`,
  );
  return `  local word matched="" subcommands="" flags=""
  for word in mirrorfarm ${typedWords}; do
    case "$matched $word" in
${cases.join("\n")}
      *) continue ;;
    esac
    matched="$matched $word"
  done`;
}

export const bashCompletion = (commands: readonly CommandHelp[]): string => `_mirrorfarm() {
${lookup(commands, `"\${COMP_WORDS[@]:1:COMP_CWORD-1}"`)}
  local candidates=$subcommands
  [[ $2 == -* ]] && candidates=$flags
  mapfile -t COMPREPLY < <(compgen -W "$candidates" -- "$2")
}
complete -o default -F _mirrorfarm mirrorfarm
`;

export const zshCompletion = (commands: readonly CommandHelp[]): string => `#compdef mirrorfarm
${lookup(commands, "$words[2,CURRENT-1]")}
  if [[ $PREFIX == -* ]]; then compadd -- $=flags; else compadd -- $=subcommands || _files; fi
`;
