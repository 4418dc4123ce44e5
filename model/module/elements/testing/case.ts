/** Test data for one element of the schema. */
export type ElementCase<C> = {
  /** Returns a valid file that contains the element with these attributes. */
  readonly wrap: (attributes: string) => string;
  /** The attributes that the file needs to be valid. */
  readonly base: Readonly<Record<string, string>>;
  /** The part of the config that the element becomes. */
  readonly pick: (config: C) => Readonly<Record<string, unknown>> | null | undefined;
  readonly attributes: Readonly<Record<string, AttributeCase>>;
};
/** `written` parses to `value`. `absent` is the default according to SafeKit's reference. */
export type AttributeCase = {
  /** null: the attribute is not stored in the config. */
  readonly field: string | null;
  readonly written: string;
  readonly value: unknown;
  /** undefined: the attribute is required. */
  readonly absent?: unknown;
};

export const requiredCase = (field: string, written: string, value: unknown): AttributeCase => ({
  field,
  written,
  value,
});
export const optionalCase = (
  field: string | null,
  written: string,
  value: unknown,
  absent: unknown,
): AttributeCase => ({ field, written, value, absent });
