/** On every response of the operator listener: the control plane's release, such as `0.7.0`. */
export const RELEASE_HEADER = "mirrorfarm-release";
