/**
 * Runs the cases with the FUSE_INIT features limited to those of Debian 11, Ubuntu 22.04 and Debian
 * 12.
 */
// @module-tag extra
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import type { KernelLimit } from "../../../node-agent/storage/fuse/protocol/negotiation.ts";
import { Actors } from "./calls/actors.ts";
import { FAMILIES } from "./families.ts";
import { whyNotRun } from "./served-directory.ts";
import { runSuite } from "./suite.ts";

const skipReason = whyNotRun();
/** The stage runs at a low priority, beside others. */
const KERNEL_MS_MAX = 600_000;

type Kernel = {
  readonly name: string;
  readonly limit: KernelLimit;
  /** Cases that are expected to differ on this kernel. */
  readonly differs: RegExp | null;
};

/** Minor versions and flags from each kernel's include/uapi/linux/fuse.h. */
const KERNELS: readonly Kernel[] = [
  {
    // Up to SUBMOUNTS: no HANDLE_KILLPRIV_V2, SETXATTR_EXT or flags2. This kernel clears suid
    // itself. It never clears sgid without group execute, and neither does its ext4.
    name: "5.10",
    limit: { minorMax: 32, flagsMask: 0x0fff_ffff, flags2Mask: 0 },
    differs: /^a (write|truncation) from outside the group/,
  },
  {
    name: "5.15",
    limit: { minorMax: 34, flagsMask: 0x3fff_ffff, flags2Mask: 0 },
    differs: null,
  },
  {
    // The second word has SECURITY_CTX and HAS_INODE_DAX only: no shared mmap with O_DIRECT.
    name: "6.1",
    limit: { minorMax: 37, flagsMask: -1, flags2Mask: 0x3 },
    differs: null,
  },
];

const cases = FAMILIES.filter(({ diskKinds }) => diskKinds.includes("ordinary"))
  .flatMap((family) => family.cases)
  .filter(({ isLong }) => !isLong);

describe.skipIf(skipReason !== null)(
  `with an older kernel's FUSE features ${skipReason ?? ""}`,
  () => {
    let actors: Actors | null = null;

    beforeAll(async () => {
      actors = await Actors.start();
    });
    afterAll(() => actors?.kill());

    test.each(KERNELS)(
      "$name: every call matches a bare directory, and the replica is equal",
      async ({ limit, differs }) => {
        if (actors === null) throw new Error("the actors have not started");
        const found = await runSuite(cases, { actors, diskKind: "ordinary", kernelLimit: limit });
        const failures = cases.flatMap(({ name }, at) => {
          const lines = found.byCase[at] ?? [];
          return lines.length === 0 || differs?.test(name) === true ? [] : [{ name, lines }];
        });
        expect(failures).toEqual([]);
        expect(found.faults).toEqual([]);
      },
      KERNEL_MS_MAX,
    );
  },
);
