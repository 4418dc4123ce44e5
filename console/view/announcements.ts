/** Short screen reader announcements of health changes. */
import type { Health, ModuleView } from "#model/contract/status/snapshot.ts";
import { healthLabel } from "#model/states/module-health.ts";

/** The minimum interval before an announcement that is not urgent. */
export const ANNOUNCE_MS_MIN = 5_000;

export interface Announcement {
  readonly text: string;
  /** Urgent announcements are not delayed. */
  readonly isUrgent: boolean;
}

const isUrgent = ({ health, mayBeDown }: ModuleView): boolean =>
  mayBeDown === true || health === "Down" || health === "Failing over";

/** Summarizes the health changes since `before`; null if there are none. */
export function announcementOf(
  before: ReadonlyMap<string, Health>,
  modules: readonly ModuleView[],
): Announcement | null {
  const changed = modules.filter(({ id, health }) => {
    const previous = before.get(id);
    return previous !== undefined && previous !== health;
  });
  const [first, ...rest] = changed;
  if (first === undefined) return null;
  const more = rest.length === 0 ? "" : ` ${rest.length} more modules changed.`;
  return {
    text: `${first.id} is now ${healthLabel(first)}. ${first.why}${more}`,
    isUrgent: changed.some(isUrgent),
  };
}

/** The `before` of the next comparison. */
export const healthsOf = (modules: readonly ModuleView[]): ReadonlyMap<string, Health> =>
  new Map(modules.map(({ id, health }) => [id, health]));
