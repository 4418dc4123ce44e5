import type { ProtectionPlan } from "../../contract/protect/protect.ts";

/** The units for which the `mirror` template has the hooks of a ready template. */
export const DATABASE_UNIT = /^(?:postgresql(?:@.*|-\d+)?|mariadb)$/u;
export const OTHER_KNOWN_UNIT =
  /^(?:(?:redis|valkey)(?:-server)?|nginx|apache2|httpd|php(?:\d.*)?-fpm)$/u;

export const withoutSuffix = (unit: string): string => unit.replace(/\.service$/u, "");

/** The services whose configuration no start check tests. */
export const uncheckedUnits = ({ template, units, values }: ProtectionPlan): string[] =>
  units
    .map(({ unit }) => unit)
    .filter((unit) => template === "mirror" && unit.endsWith(".service"))
    .map(withoutSuffix)
    .filter(
      (name) =>
        !values["known_parts"] || !(DATABASE_UNIT.test(name) || OTHER_KNOWN_UNIT.test(name)),
    );
