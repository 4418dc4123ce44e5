// @module-tag extra
import { describe, expect, test } from "vitest";
import { shellWord } from "#model/shared/shell-word.ts";
import { cases } from "#model/testing/length.ts";
import { IS_PRIVILEGED } from "../../../platform/testing/privileges.ts";
import { withViews } from "./testing/with-views.ts";

const MIB = 2 ** 20;
/** Both views are on ext4, which has extents and reserves space. */
const DISKS = `for view in $SOURCE $IMAGE; do mkdir disk-\${view##*/}; mount -n --bind disk-\${view##*/} $view; done`;
/** Prints what differs. rsync would read every hole. */
const COMPARE = `list() { (cd $1; find . ! -type d -printf '%p %y %m %U %G %T@ %s %n %l\\n' -o -printf '%p %m %U %G %T@\\n'
    find . -type f -links +1 -printf '%i %p\\n' | sort -k2 | awk '{ print $2, first[$1] = first[$1] ? first[$1] : $2 }'
    find . -type f -size -100M -exec md5sum {} +; find . -print0 | sort -z | xargs -0 getfattr -hdm-) | sort; }
  diff <(list $SOURCE) <(list $IMAGE) && echo equal`;

const run = (...steps: string[]): string =>
  withViews(`${DISKS}; step ${steps.map(shellWord).join(" ")}; ${COMPARE}`);
const numbers = (output: string): number[] => output.split("\n").map(Number);
const overwrite = (file: string, page: number): string =>
  `dd if=/dev/urandom of=${file} bs=4k seek=${page} count=1 conv=notrunc status=none`;

/** Most of these fail, or change a name's type, because few names exist. */
function randomChanges(seed: number): string {
  let state = seed;
  const below = (limit: number): number => {
    state = (state * 48_271) % 2_147_483_647;
    return state % limit;
  };
  const path = (): string => Array.from({ length: 1 + below(3) }, () => "abc"[below(3)]).join("/");
  const file = (change: (name: string) => string) => (): string => {
    const name = path();
    return `{ [ -f ${name} ] || [ ! -e ${name} ]; } && ${change(name)}`;
  };
  const kinds = [
    ...[() => `mkdir -p ${path()}`, () => `mkdir -p ${path()}`, () => `rm -r ${path()}`],
    ...[() => `mv -T ${path()} ${path()}`, () => `mv ${path()} ${path()}`],
    ...[() => `ln -f ${path()} ${path()}`, () => `ln -f ${path()} ${path()}`],
    () => ((a, b) => `mv -T ${a} t; mv -T ${b} ${a}; mv -T t ${b}`)(path(), path()),
    ...[() => `ln -sT x${below(9)} ${path()}`, () => `mkfifo ${path()}`],
    ...[() => `chmod ${below(8)}7${below(8)}0 ${path()}`, () => `chown -h ${below(3)} ${path()}`],
    () => `setfattr -n user.x${below(2)} -v ${below(9)} ${path()}`,
    file((name) => `echo ${below(99)} >>${name}`),
    file((name) => `head -c ${below(10_000_000)} /dev/urandom >${name}`),
    file((name) => overwrite(name, below(3_000))),
    file((name) => `truncate -s ${below(12_000_000)} ${name}`),
    file((name) => `fallocate -p -o ${below(9_000_000)} -l ${1 + below(5_000_000)} ${name}`),
  ];
  return `set +e; exec 2>/dev/null; ${Array.from({ length: 60 }, () => kinds[below(kinds.length)]?.()).join("; ")}; true`;
}

describe.runIf(IS_PRIVILEGED)("the passes of a copy (needs root)", () => {
  test.each(Array.from({ length: cases(3) }, (_, index) => 100 * (index + 1)))(
    "follow random changes between and during them, and record them for a rollback (seed %i)",
    (seed) => {
      const live = [1, 2, 3].flatMap((round) => [
        ...[randomChanges(seed + round), `race:${randomChanges(seed + 10 + round)}`, "live"],
      ]);
      expect(run(...live, "live", "baseline", randomChanges(seed), "last", "changes")).toBe(
        "none\nequal",
      );
    },
  );

  test("write only the pages that have changed, also in a file that was renamed or replaced", () => {
    process.env["COUNT"] = "yes";
    const output = run(
      "mkdir old; for name in db log old/table saved; do head -c 20M /dev/urandom >$name; done",
      ...["live", overwrite("db", 9), "live"],
      `${[1, 700, 3000].map((page) => overwrite("db", page)).join("; ")}; mv log log.1; mv old new
      cp saved next; ${overwrite("next", 5)}; mv next saved`,
      "last",
    );
    delete process.env["COUNT"];
    expect(output).toBe(`${4 * 4096}\nequal`);
  });

  test("read no hole, and keep the space of a preallocated file", () => {
    const record = "echo pts/0 | dd of=lastlog bs=292 conv=sync,notrunc status=none";
    const steps = [
      `${record} seek=1500000000; fallocate -l 30M table; touch log; fallocate -n -l 10M log; head -c 5M /dev/zero >wal`,
      ...[
        "read",
        "live",
        `${record} seek=1000; fallocate -l 40M table; head -c 4M /dev/zero >>wal`,
        "last",
        "read",
      ],
    ];
    const [before = 0, after = 0, ...sizes] = numbers(
      withViews(`${DISKS}; step ${steps.map(shellWord).join(" ")}; cd $IMAGE; sync -f .; du -k lastlog table log wal | awk '{ print int($1 / 1024) }'
        tail -c 292 lastlog | cmp - <(tail -c 292 $SOURCE/lastlog)`),
    );
    expect([after - before < 100 * MIB, ...sizes]).toEqual([true, 0, 40, 10, 9]);
  });

  test("copy a file that was away with its directory during a pass", () => {
    const steps = [
      "mkdir a; echo 1 >a/file",
      "live",
      "echo 2 >a/file",
      "race:mv a b",
      "live",
      "mv b a",
    ];
    expect(run(...steps, "last")).toBe("equal");
  });

  test("copy the links and the modes of directories that were exchanged during a pass", () => {
    const swap = "mv live old; mv next live; mv old next";
    const create =
      "mkdir -p {live,next}/keys; chmod 700 live/keys; ln -s 1 live/db; ln -s 2 next/db";
    expect(run(create, `race:${swap}`, "live", swap, "last")).toBe("equal");
  });

  test("keep the hard link of a file whose directory was renamed during a pass", () => {
    const create = "mkdir a; echo 1 >a/file; ln a/file link";
    expect(run(create, "live", "mv a b", "race:mv b c", "live", "last")).toBe("equal");
  });

  // A write through a mapping changes the ctime only once after each flush.
  test("flush the source only when its clock has passed every listed ctime", () => {
    const isLater = "[ $(date +%s) -gt $(stat -c %Z file) ]";
    expect(
      run("until [ $(date +%1N) = 0 ]; do :; done; touch file", `race:${isLater}`, "live"),
    ).toBe("equal");
  });

  test("leave out the given paths, but for an empty directory", () => {
    const script = `within $SOURCE 'mkdir -p cache home/a/{,app/}.config/mirrorfarm; touch cache/file swap kept home/a/{,app/}.config/mirrorfarm/key'
      step last; cd $IMAGE; find . -empty | sort | xargs`;
    expect(withViews(script)).toBe(
      "./cache ./home/a/.config/mirrorfarm ./home/a/app/.config/mirrorfarm/key ./kept",
    );
  });

  test("give the image the flags of the last one, also in a repeated cut-over", () => {
    const script = `finish() { step last; within $IMAGE 'lsattr -d folder early late log | tr -d - | xargs; cat log'; }
      within $SOURCE 'mkdir folder; touch early late log; chattr +i early folder; chattr +a log'; step live
      within $SOURCE 'chattr -i early; chattr +id late; echo 1 >>log'; finish
      within $SOURCE 'chattr -i late; echo 2 >>log'; finish`;
    expect(withViews(script)).toBe(
      "i folder early id late a log\n1\ni folder early d late a log\n1\n2",
    );
  });

  // A power cut can leave a file with new data and its old ctime. Here the copy is changed instead.
  test("compare the content of files with unchanged stamps after a reboot", () => {
    const script = `pass() { step live; cat $IMAGE/table; }
      echo new >$SOURCE/table; pass; echo old >$IMAGE/table; touch $IMAGE/stray; pass
      echo second >boot; pass; ls -A $IMAGE`;
    expect(withViews(script)).toBe("new\nold\nnew\ntable");
  });
});
