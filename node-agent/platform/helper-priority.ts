/** The arguments of `nice`. A helper must neither outlive the agent nor compete with a running application. */
export const helperPrefix = (isServiceDown: boolean): string[] =>
  `-n ${isServiceDown ? 0 : 10} setsid setpriv --pdeathsig INT`.split(" ");
export const IN_BACKGROUND: readonly string[] = helperPrefix(false);
