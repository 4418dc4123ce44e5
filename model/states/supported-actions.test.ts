import { expect, test } from "vitest";
import { IN_PLAYGROUND, whyUnsupported } from "./supported-actions.ts";

const SERVICE = ["rehearsal", "manifest", "patch"];
const node = (id: string, capabilities?: string[]) => ({ id, capabilities });

test.each(["rehearse", "sync", "patch", "upgrade"] as const)(
  "%s needs the systemd service on each node whose capabilities are known",
  (action) => {
    expect(whyUnsupported(action, [node("a", SERVICE), node("b")])).toBeNull();
    expect(whyUnsupported(action, [node("a", SERVICE), node("b", ["backups"])])).toBe(
      "b must run its agent as a systemd service on Linux",
    );
  },
);

test.each(["add", "ignore", "protect", "template", "addNode"] as const)(
  "only a playground rules out %s",
  (action) => {
    expect(whyUnsupported(action, [node("a", [])])).toBeNull();
    expect(whyUnsupported(action, [node("a", ["playground"]), node("b")])).toBe(IN_PLAYGROUND);
  },
);
