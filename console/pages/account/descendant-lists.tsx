import TextContent from "@cloudscape-design/components/text-content";
import type { ReactNode } from "react";
import { grantsText } from "#model/contract/access/grants.ts";
import type { Descendants, KeyView, PersonView } from "#model/contract/access/users.ts";
import { ProblemAlert } from "../../shell/problem-alert.tsx";
import type { Loaded } from "../../shell/use-loaded.ts";

const list = (title: string, items: readonly (KeyView | PersonView)[]): ReactNode =>
  items.length > 0 && (
    <>
      <p>{title}</p>
      <ul>
        {items.map((item) => (
          <li key={item.id}>
            {`${"madeBy" in item ? `${item.madeBy}/` : ""}${item.name} (${grantsText(item.grants)})`}
          </li>
        ))}
      </ul>
    </>
  );

/** The keys and users that keep their access when `origin` loses it. */
export function DescendantLists({
  origin,
  loaded: { value, problem },
}: {
  readonly origin: string;
  readonly loaded: Loaded<Descendants>;
}): ReactNode {
  if (value === null) return <ProblemAlert problem={problem} />;
  return (
    <TextContent>
      {list(`These users got a password through ${origin}, and can still sign in:`, value.users)}
      {list(
        `These keys have no recorded creator, and could come from ${origin}:`,
        value.possibleKeys,
      )}
      {list(`These keys were created through ${origin}, and work until revoked:`, value.keys)}
    </TextContent>
  );
}
