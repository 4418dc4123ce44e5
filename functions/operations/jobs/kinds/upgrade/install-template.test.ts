import { describe, expect, test } from "vitest";
import { earlierTemplateOf, sourceDigest } from "#model/module-file/earlier-templates.ts";
import { withText } from "#model/module-file/module-parameters.ts";
import { unwrap } from "#model/testing/unwrap.ts";
import { RELEASES } from "../../../../../test/setup/last-release.ts";
import { HAS_HISTORY, releasedTemplates } from "../../../../testing/released-templates.ts";
import { OldFleet, type OldModule } from "../../../../testing/test-upgrade.ts";
import { templates } from "../../../drafts/drafts.ts";
import { installTemplate } from "./install-template.ts";

const WITH_TEMPLATES = Object.entries(RELEASES).filter(([release]) => release !== "0.1.0");
const vip = "10.0.0.50";
const PODMAN = { vip, image: "shop", data: "/srv/shop", mount: "/data", ports: "80" };
const VALUES: Readonly<Record<string, OldModule["values"]>> = {
  mirror: { vip, services: "shop", directories: "/srv/shop", ports: "80" },
  farm: { vip, services: "shop", ports: "80" },
  podman: PODMAN,
  qemu: { vip, data: "/srv/vm" },
};

const currentDigest = (name: string): string =>
  sourceDigest(templates.files(unwrap(templates.find(name))));

async function install(module: OldModule): ReturnType<typeof installTemplate> {
  const fleet = new OldFleet();
  await fleet.add("prod", { app: module });
  return installTemplate(fleet.deps, {
    clusterId: "prod",
    moduleId: "app",
    actor: "test",
    dryRun: false,
  });
}

test("no current template counts as an earlier one, even if it is edited", () => {
  for (const template of templates.list()) {
    const files = templates.files(template);
    expect(
      [files, withText(files, "bin/mine", "")].map((one) => earlierTemplateOf(one, "app")),
    ).toEqual([undefined, undefined]);
  }
});

describe.runIf(HAS_HISTORY)("earlier templates (needs the Git history)", () => {
  test.each(WITH_TEMPLATES)("each of %s that has changed since is recognized", (_, commit) => {
    const released = releasedTemplates(commit);
    for (const template of released.list()) {
      const { name } = template;
      const files = released.files(template);
      const digest = sourceDigest(files);
      if (digest === currentDigest(name)) continue;
      expect(earlierTemplateOf(files, "app")?.name, `${name}: "${digest}"`).toBe(name);
    }
  });

  test.each(WITH_TEMPLATES)(
    "each changed Linux template of %s can be replaced in turn",
    async (_, commit) => {
      const released = releasedTemplates(commit);
      for (const template of released.list()) {
        const { name } = template;
        if (["iis", "windows-farm"].includes(name)) continue;
        if (sourceDigest(released.files(template)) === currentDigest(name)) continue;
        const installed = await install({
          template: name,
          commit,
          values: VALUES[name] ?? { vip },
        });
        expect.soft(installed, name).toEqual({ ok: true, value: { from: 1, to: 2 } });
      }
    },
  );

  test.each(["-e A=$$x", "-e A=%H", "-e A=\\\\n"])(
    "podman with the options %s is left to the operator",
    async (options) => {
      expect(await install({ template: "podman", values: { ...PODMAN, options } })).toMatchObject({
        error: { message: expect.stringContaining("the parameter options has a $, % or \\") },
      });
    },
  );

  test("podman's options may name an earlier parameter", async () => {
    const values = { ...PODMAN, options: "-e HOST=%vip%" };
    expect((await install({ template: "podman", values })).ok).toBe(true);
  });
});
