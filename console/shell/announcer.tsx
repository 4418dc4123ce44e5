import { useEffect, useRef, useState } from "react";
import type { Health, ModuleView } from "#model/contract/status/snapshot.ts";
import {
  ANNOUNCE_MS_MIN,
  type Announcement,
  announcementOf,
  healthsOf,
} from "../view/announcements.ts";

/** Announces health changes to screen readers: failures at once, others at most every 5 s. */
export function Announcer({ modules }: { readonly modules: readonly ModuleView[] }) {
  const before = useRef<ReadonlyMap<string, Health>>(new Map());
  const announcedAtMs = useRef(0);
  const [announcement, setAnnouncement] = useState<Announcement | null>(null);
  useEffect(() => {
    const announce = () => {
      const next = announcementOf(before.current, modules);
      before.current = healthsOf(modules);
      if (next === null) return;
      announcedAtMs.current = Date.now();
      setAnnouncement(next);
    };
    const next = announcementOf(before.current, modules);
    const waitMs = announcedAtMs.current + ANNOUNCE_MS_MIN - Date.now();
    if (next === null || next.isUrgent || waitMs <= 0) return announce();
    const timer = setTimeout(announce, waitMs);
    return () => clearTimeout(timer);
  }, [modules]);
  return (
    <div className="announcer">
      <div role="status">{announcement?.isUrgent === false ? announcement.text : ""}</div>
      <div role="alert">{announcement?.isUrgent === true ? announcement.text : ""}</div>
    </div>
  );
}
