import { expect, test } from "vitest";
import { withImage } from "./with-image.ts";

const TREES = ["/srv/vm", "/srv/vm2"].map((path) => ({ path, notReplicated: [] }));

test("only the tree that contains the image names it", () => {
  expect(withImage(TREES, "/srv/vm2//disks/root.img")).toStrictEqual([
    TREES[0],
    { ...TREES[1], image: "disks/root.img" },
  ]);
});

test("without an image, the options are those of earlier releases", () => {
  expect(withImage(TREES, null)).toStrictEqual(TREES);
});
