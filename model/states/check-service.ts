/** Precedes every advice to force a primary: only a client can see whether a cut-off node serves. */
export const CHECK_SERVICE = "check the service from a client";
