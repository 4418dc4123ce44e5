/** The types that an inspection and a protection plan share. */
import * as z from "zod/mini";
import { allowing } from "../../shared/validation.ts";

export const listOf = <Item extends z.ZodMiniType>(item: Item, max: number): z.ZodMiniArray<Item> =>
  z.array(item).check(z.maxLength(max));

/** Excludes patterns and options, because the name becomes an argument of systemctl. */
export const UnitName = z
  .string()
  .check(
    z.regex(
      /^[A-Za-z0-9_][A-Za-z0-9:_.@\\-]{0,254}$/,
      allowing("the name of a systemd unit, such as smbd or smbd.service"),
    ),
  );

export const AbsolutePath = z
  .string()
  .check(z.regex(/^\/[^\0]{0,4095}$/, allowing("an absolute path")));

export const Port = z.int().check(z.minimum(1), z.maximum(65_535));
