export const modulePage = (clusterId: string, moduleId: string): string =>
  `/c/${clusterId}/modules/${moduleId}`;

/** On the Replication tab, scrolls to the set-aside files. */
export const ASIDE_ANCHOR = "#set-aside";

/** Pages that belong to no cluster. */
export const ACCOUNT_PAGES = [
  { text: "Your account", href: "/account", isForAdmins: false },
  { text: "Users and API keys", href: "/people", isForAdmins: true },
  { text: "Audit log", href: "/audit", isForAdmins: true },
] as const;
