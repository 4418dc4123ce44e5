import { describe, expect, test } from "vitest";
import { IS_PRIVILEGED } from "../../../platform/testing/privileges.ts";
import { withViews } from "./testing/with-views.ts";

/** Runs `before` in both systems and `inside` in the machine. After the copy, `check` runs on the source. */
const rollBack = (before: string, inside: string, check: string): string =>
  withViews(`mount -n -t tmpfs -o size=16m tmpfs $SOURCE
    within $SOURCE '${before}'; within $IMAGE '${before}'; step baseline
    within $IMAGE '${inside}'; step back; cd $SOURCE; ${check}`);

describe.runIf(IS_PRIVILEGED)("a copy back (needs root)", { timeout: 60_000 }, () => {
  test("returns the application's files, and leaves the node's system as it is", () => {
    const output = rollBack(
      "mkdir boot etc shop; echo old | tee boot/vmlinuz etc/fstab etc/hosts etc/passwd shop/gone >shop/orders",
      "rm -r boot shop/gone; echo new | tee etc/fstab etc/passwd etc/shop.conf >shop/orders; echo new >>etc/hosts; chmod 777 etc",
      "cat boot/vmlinuz etc/fstab etc/passwd etc/hosts etc/shop.conf shop/* | xargs; stat -c %a etc; sort mirrorfarm-replaced-1/not-copied.txt | xargs",
    );
    expect(output.split("\n").slice(1)).toEqual([
      "old old old old new new new",
      "755",
      "/boot /boot/vmlinuz /etc/fstab /etc/passwd",
    ]);
  });

  test("replaces immutable and append-only files, which get the machine's flags", () => {
    const output = rollBack(
      "mkdir logs; echo 1 | tee logs/audit freed gone >locked; chattr +a logs/audit logs; chattr +i freed gone",
      "echo 2 >>logs/audit; touch logs/new; chattr -i freed gone; rm gone; chattr +i locked",
      "cat logs/audit | xargs; lsattr -d freed locked logs logs/* | tr -d - | xargs; rm -r mirrorfarm-replaced-1; ls | xargs",
    );
    expect(output.split("\n").slice(1)).toEqual([
      "1 2",
      "freed i locked a logs a logs/audit logs/new",
      "freed locked logs",
    ]);
  });

  test("keeps hard links and holes, and replaces a directory with a file and the reverse", () => {
    const output = rollBack(
      "mkdir folder; echo old | tee folder/file file >/dev/null",
      "rm -r folder file; mkdir file; echo new >folder; ln folder file/link; truncate -s 400G log; echo end >>log",
      "cat file/link; stat -c %h folder; du -k log; tail -c 4 log; cat mirrorfarm-replaced-1/files/{file,folder/file}",
    );
    expect(output.split("\n").slice(1)).toEqual(["new", "2", "4\tlog", "end", "old", "old"]);
  });

  test("keeps the hard link of a file whose directory the machine has renamed", () => {
    const output = rollBack(
      "mkdir a; touch a/file; ln a/file link",
      "mv a b",
      "find b -samefile link",
    );
    expect(output.split("\n").slice(1)).toEqual(["b/file"]);
  });

  test("returns the machine's ACLs to XFS, which also lists them under names of its own", () => {
    const acl = (uid: string): string =>
      `setfattr -n system.posix_acl_access -v 0x0200000001000700ffffffff02000400${uid}00000004000000ffffffff10000400ffffffff20000000ffffffff`;
    const output = withViews(`truncate -s 320M disk; mkfs.xfs -q disk; mount -n -o loop disk $SOURCE
      within $SOURCE 'touch revoked; mkdir changed kept plain; ${acl("01")} *'; step baseline last
      within $IMAGE 'setfattr -x system.posix_acl_access revoked plain; ${acl("02")} changed; touch kept/new'
      step back; umount $SOURCE; mount -n -o loop disk $SOURCE; cd $SOURCE
      getfattr -de hex -m acl_access changed kept plain revoked | sed -E 's/.*02000400(..).*/\\1/' | xargs`);
    expect(output.split("\n").slice(1)).toEqual(["# file: changed 02 # file: kept 01"]);
  });

  test("is repeated after an interruption, although only one copy of the changes fits", () => {
    const output = rollBack(
      "mkdir db",
      "for name in 1 2 3; do head -c 2M /dev/zero >db/$name; done",
      "cd $OLDPWD; head -c 9M /dev/zero >$SOURCE/db/.mirrorfarm-partial-0123456789abcdef; step back; ls -A $SOURCE/db | xargs",
    );
    expect(output.split("\n").slice(1)).toEqual(["Copied back: 3 changed, 0 deleted.", "1 2 3"]);
  });

  test("changes nothing if the changes do not fit", () => {
    const output = rollBack(
      "echo old >orders",
      "echo new >orders; head -c 20M /dev/zero >upload",
      "ls; cat orders",
    );
    expect(output).toBe("the changes need 28.0 MiB on /, which has 16.0 MiB free\norders\nold");
  });
});
