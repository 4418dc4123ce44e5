/** Finds the paths that a configuration file or a command line may name, whatever its syntax. */

const COMMENT = /^[ \t]*(?:[#;%]|\/\/|--\s).*$|\s#\s.*$/gmu;
/** Quoted paths may contain spaces. The lookbehind skips URLs and relative paths, and the lookahead XML end tags. */
const PATH =
  /"(\/[^"\n]+)"|'(\/[^'\n]+)'|(?<![\w/.~*})\]-])(?:\w+:\/\/|-\w)?(?!(?<=<)\/[\w:.-]+>)(\/(?!\/)[^\s"'`,;:<>()[\]|=]+)/gu;
const PATH_START = /(?<=[=:\s])\//u;
const PATH_LENGTH_MAX = 4096;
const PLACEHOLDER = /\/[^/]*[%$*?{].*$/u;

export const withoutComments = (text: string): string =>
  text.replace(/<!--[\s\S]{0,20000}?-->/gu, "").replace(COMMENT, "");

/** As in `path = /srv/shared files`. */
function restOfLine(line: string): string[] {
  const tail = `\n${line}`.split(/["']/u).at(-1) ?? "";
  const start = tail.search(PATH_START);
  const path = start < 0 ? "" : tail.slice(start).trimEnd();
  return path.includes(" ") ? [path] : [];
}

/** Candidates, of which many do not exist. `/srv/mail/%u` yields `/srv/mail`. */
export function absolutePathsIn(text: string): string[] {
  const paths = [...text.matchAll(PATH)]
    .map((match) => match[1] ?? match[2] ?? match[3] ?? "")
    .concat(text.split("\n").flatMap(restOfLine))
    .filter((path) => path.length <= PATH_LENGTH_MAX)
    .flatMap((path) => [path, path.replace(PLACEHOLDER, "")])
    .map((path) => path.replace(/(?<!\/)\/+$/u, ""));
  return [...new Set(paths)].filter((path) => path !== "" && !/\p{Cc}/u.test(path));
}

/** The words that may be relative paths, numbers, addresses or host names. */
export const wordsIn = (text: string): Set<string> => new Set(text.match(/[\p{L}\d_.@/-]+/gu));

/** Whether `word`, such as an address, occurs other than as a part of a longer one. */
export function mentions(text: string, word: string): boolean {
  const escaped = word.replace(
    /[^\w]/gu,
    (character) => `\\u{${character.codePointAt(0)?.toString(16)}}`,
  );
  return new RegExp(`(?<![\\w.-])${escaped}(?![\\w-]|\\.\\d)`, "iu").test(text);
}
