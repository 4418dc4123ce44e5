/** The commit of release 0.4.0, whose nodes and witness run beside this release during an upgrade. */
export const LAST_RELEASE = "6492709b";
