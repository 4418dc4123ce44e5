/** An option, unless it is part of a whole command that the user can copy. */
const namesOption = (clause: string): boolean =>
  /(^|\s)--[a-z]/.test(clause) && !clause.includes("mirrorfarm ");

/** Drops the clauses that advise a CLI option: a user of the console has no command to add it to. */
export const withoutOptions = (advice: string): string =>
  advice
    .split(/(?=; |, or )/)
    .filter((clause) => !namesOption(clause))
    .join("")
    .replace(/^(; |, or )/, "");
