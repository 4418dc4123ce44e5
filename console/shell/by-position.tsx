import { Fragment, type ReactNode } from "react";

/** Renders items that have no identity, such as texts, which can repeat and so cannot be keys. */
export const byPosition = <T,>(
  items: readonly T[] | undefined,
  render: (item: T, index: number) => ReactNode,
): ReactNode[] =>
  // biome-ignore lint/suspicious/noArrayIndexKey: the items hold no state
  (items ?? []).map((item, index) => <Fragment key={index}>{render(item, index)}</Fragment>);
