/** The paths that the console routes itself (console/shell/app.tsx). Others are files or 404. */
export const CONSOLE_PAGE =
  /^\/(?:welcome|signed-in|account|people|audit|notifications|(?:rollouts|patches|upgrades)(?:\/\w+)?|clusters\/create|c\/[a-z0-9.-]+(?:\/(?:events|alerts|notifications|tokens|certificates|audit|nodes|add-node|create-module|protect|settings|modules\/[\w-]+(?:\/uninstalled)?))?)?\/?$/;
