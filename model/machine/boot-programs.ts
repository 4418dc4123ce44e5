/** The programs that packages run to make a disk bootable. A machine has no boot disk, so it skips them. */

export const DIVERTED_PROGRAMS = [
  "/usr/sbin/grub-install",
  "/usr/sbin/grub-mkconfig",
  // Ubuntu's, which asks for an EFI system partition.
  "/usr/lib/grub/grub-multi-install",
  "/usr/sbin/update-initramfs",
  "/usr/bin/dracut",
  "/usr/sbin/flash-kernel",
];

const SKIPPING_FILES: ReadonlySet<string> = new Set([
  ...DIVERTED_PROGRAMS.flatMap((path) => [path, `${path}.distrib`]),
  "/var/lib/dpkg/diversions",
  "/var/lib/dpkg/diversions-old",
  "/etc/kernel/install.d/00-00-machine.install",
]);

/** Whether init-boot-programs.sh writes the file, and not the machine's administrator. */
export const skipsBootProgram = (path: string): boolean => SKIPPING_FILES.has(path);
