import { describe, expect, test } from "vitest";
import type { Result } from "../../shared/result.ts";
import { unwrap } from "../../testing/unwrap.ts";
import { parseClusterXml } from "../cluster-xml.ts";
import { parseUserConfig } from "../parse-user-config.ts";
import type { Problem } from "../problem.ts";
import { CLUSTER } from "./cluster.ts";
import { type AnyAttribute, type ElementSpec, listElements, type SpecEntry } from "./element.ts";
import { SAFE } from "./service.ts";
import type { ElementCase } from "./testing/case.ts";
import { CLUSTER_CASES } from "./testing/cluster-cases.ts";
import { USER_CASES } from "./testing/user-cases.ts";

type Parse<C> = (
  xml: string,
) => Result<{ config: C; warnings: readonly Problem[] }, readonly Problem[]>;

describeTable("userconfig.xml", SAFE, USER_CASES, (xml) => parseUserConfig(xml));
describeTable("cluster.xml", CLUSTER, CLUSTER_CASES, (xml) => parseClusterXml(xml));

function describeTable<C>(
  file: string,
  root: ElementSpec,
  cases: Readonly<Record<string, ElementCase<C>>>,
  parse: Parse<C>,
) {
  const entries = listElements(root);
  describe(`every element of ${file}`, () => {
    test("has a test case, and every test case has an element", () => {
      const named = entries.flatMap(({ path, spec }) => [path, ...namesOf(path, spec.attributes)]);
      const covered = Object.entries(cases).flatMap(([path, elementCase]) => [
        path,
        ...namesOf(path, elementCase.attributes),
      ]);
      expect(covered.toSorted()).toEqual(named.toSorted());
    });

    for (const entry of entries) {
      const elementCase = cases[entry.path];
      if (elementCase === undefined) continue;
      describe(entry.path, () => testElement(entry, elementCase, parse));
    }
  });
}

function testElement<C>({ path, spec }: SpecEntry, elementCase: ElementCase<C>, parse: Parse<C>) {
  test("is read into the config", () => {
    const parsed = parse(elementCase.wrap(formatAttributes(elementCase.base)));
    expect(parsed).toMatchObject({ ok: true });
    expect(elementCase.pick(unwrap(parsed).config)).toBeDefined();
  });
  test("rejects an unknown attribute and reports its position", () => {
    const xml = elementCase.wrap(formatAttributes({ ...elementCase.base, nosuchattribute: "1" }));
    const found = errorsOf(parse(xml)).find(({ message }) => message.includes("nosuchattribute"));
    expect(found?.message).toContain(`<${spec.name}> has no attribute "nosuchattribute"`);
    expect(sourceAt(xml, found)).toMatch(/^nosuchattribute=/u);
  });
  for (const attribute of Object.values(spec.attributes)) {
    const attributeCase = elementCase.attributes[attribute.name];
    if (attributeCase === undefined) continue;
    describe(`@${attribute.name}`, () =>
      describeAttribute(path, spec, attribute, elementCase, parse));
  }
}

function describeAttribute<C>(
  path: string,
  spec: ElementSpec,
  attribute: AnyAttribute,
  elementCase: ElementCase<C>,
  parse: Parse<C>,
) {
  const { name } = attribute;
  const attributeCase = elementCase.attributes[name];
  const { [name]: _, ...others } = elementCase.base;
  const xmlWith = (attributes: Readonly<Record<string, string>>) =>
    elementCase.wrap(formatAttributes(attributes));
  const written = attributeCase?.written ?? "";
  const givenXml = xmlWith({ ...withoutConflicts(elementCase.base, name), [name]: written });
  const read = (parsed: ReturnType<Parse<C>>) =>
    attributeCase?.field == null
      ? null
      : elementCase.pick(unwrap(parsed).config)?.[attributeCase.field];

  test(`"${attributeCase?.written}" is read as its type`, () => {
    const parsed = parse(givenXml);
    expect(parsed).toMatchObject({ ok: true });
    expect(read(parsed)).toEqual(attributeCase?.value);
  });
  if (attribute.isRequired) {
    test("is required", () => {
      const messages = errorsOf(parse(xmlWith(others))).map(({ message }) => message);
      expect(messages).toContain(`<${spec.name}> needs attribute "${name}"`);
    });
  } else if (attributeCase?.absent !== undefined) {
    test("has its default where it is not given", () => {
      expect(read(parse(xmlWith(others)))).toEqual(attributeCase.absent);
    });
  }
  const { bad } = attribute.type.examples;
  if (bad !== null) {
    test(`refuses ${JSON.stringify(bad)}, and points at the value`, () => {
      const value = bad.replace("\u0007", "&#10;");
      const xml = xmlWith({ ...elementCase.base, [name]: value });
      const found = errorsOf(parse(xml)).find(({ message }) =>
        message.startsWith(`<${spec.name} ${name}>: `),
      );
      expect(found).toBeDefined();
      expect(sourceAt(xml, found)).toMatch(new RegExp(`^${escapeRegex(value)}"`, "u"));
    });
  }
  test(`warns when it is ${attribute.support}, and only then`, () => {
    const messages = unwrap(parse(givenXml)).warnings.map(({ message }) => message);
    const own = messages.filter((message) => message.startsWith(`attribute "${name}" of <`));
    const ancestors = path.split("/").map((part) => `<${part}> is `);
    const isAncestorWarned = messages.some((message) =>
      ancestors.some((part) => message.startsWith(part)),
    );
    if (attribute.support === "acted") expect(own).toEqual([]);
    else if (!isAncestorWarned) {
      expect(own).toHaveLength(1);
      expect(own[0]).toContain("is ignored");
    }
  });
}

/** `path` and `regexpath` are mutually exclusive. */
function withoutConflicts(base: Readonly<Record<string, string>>, name: string) {
  const { path: _, ...pathless } = base;
  return name === "regexpath" ? pathless : base;
}

const namesOf = (path: string, attributes: object): readonly string[] =>
  Object.keys(attributes).map((name) => `${path}@${name}`);

const formatAttributes = (attributes: Readonly<Record<string, string>>): string =>
  Object.entries(attributes)
    .map(([name, value]) => `\n  ${name}="${value.replaceAll("<", "&lt;")}"`)
    .join("");

const errorsOf = <T>(parsed: Result<T, readonly Problem[]>): readonly Problem[] =>
  parsed.ok ? [] : parsed.error;

/** The rest of the source line from the problem's position. */
const sourceAt = (xml: string, problem: Problem | undefined): string =>
  xml.split("\n")[(problem?.line ?? 0) - 1]?.slice((problem?.column ?? 0) - 1) ?? "";

const escapeRegex = (text: string): string => text.replace(/[.*+?^${}()|[\]\\]/gu, "\\$&");
