/**
 * The prefix for a command that leads its own session. With autogroups, nice(1) alone has no effect
 * between sessions (sched(7)).
 */
export const withNiceness = (niceness: number): readonly string[] => [
  "sh",
  "-c",
  `echo ${niceness} 2>/dev/null >/proc/self/autogroup; exec nice -n ${niceness} "$@"`,
  "sh",
];
