/**
 * What viewers and operators get instead of a JSON response or a streamed message. Nodes remove
 * their modules' secrets themselves; this covers the text and the settings from all other sources.
 */
import { redactedMessage, redactor } from "#model/diagnostics/redact.ts";
import { redactedSettings } from "#model/diagnostics/redact-settings.ts";

const redact = redactor();
/** Free-form input of an admin: a driver's settings, and the parameter values of a protect job. */
const SETTINGS_FIELDS = ["addressSettings", "values"];

export function redactedResponse(value: unknown, field = ""): unknown {
  if (SETTINGS_FIELDS.includes(field)) return redactedSettings(value);
  if (Array.isArray(value)) return value.map((item) => redactedResponse(item, field));
  // A lone assignment is no identifier. It must not outgrow its schema.
  if (typeof value === "string" && value.includes("=") && !value.includes(" "))
    return redact(value).slice(0, value.length);
  if (typeof value !== "object" || value === null) return redactedMessage(value, redact, field);
  return Object.fromEntries(
    Object.entries(value).map(([name, item]) => [name, redactedResponse(item, name)]),
  );
}
