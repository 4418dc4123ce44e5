import { describe, expect, test } from "vitest";
import { inFarm, inMirror } from "./elements/testing/user-cases.ts";
import { type ParseOptions, parseUserConfig } from "./parse-user-config.ts";
import { formatProblem, PROBLEMS_MAX } from "./problem.ts";

const errorsOf = (xml: string, options?: ParseOptions): readonly string[] => {
  const parsed = parseUserConfig(xml, options);
  return parsed.ok ? [] : parsed.error.map(({ message }) => message);
};
function parseValid(xml: string, options?: ParseOptions) {
  const parsed = parseUserConfig(xml, options);
  if (!parsed.ok) throw new Error(parsed.error.map(formatProblem).join("\n"));
  return parsed.value;
}
const warningsOf = (xml: string) => parseValid(xml).warnings.map(({ message }) => message);
const LIGHT = '<service mode="light"/>';

describe("problems", () => {
  test("show file, line, column, the line before, the line, a caret and a suggestion", () => {
    const xml = inMirror("").replace("<heart>", '<heart pulse="700"\n\t timeoutt="30000">');
    const parsed = parseUserConfig(xml, { file: "a.xml" });
    expect(parsed.ok ? [] : parsed.error.map(formatProblem)).toEqual([
      [
        'a.xml:5:3: error: <heart> has no attribute "timeoutt", did you mean "timeout"?',
        '    4 | <heart pulse="700"',
        '>   5 | \t timeoutt="30000"><heartbeat name="net"/></heart>',
        "      | \t ^",
      ].join("\n"),
    ]);
  });
  test("are all reported, in the order of the file", () => {
    const xml = inMirror('<rfs nbrei="x"><replicated/></rfs>\n<usr/>\n<errd polltimer="-1"/>');
    expect(errorsOf(xml)).toEqual([
      expect.stringContaining('<rfs nbrei>: "x" is not an integer'),
      '<replicated> needs attribute "dir"',
      '<service> has no element "usr", did you mean "user"?',
      "<errd> needs a <user>: without it no script runs",
      expect.stringContaining('<errd polltimer>: "-1" is not a duration'),
    ]);
  });
  test("are limited in number", () => {
    expect(errorsOf(inMirror("<x/>".repeat(500)))).toHaveLength(PROBLEMS_MAX);
  });
  test("have correct positions with emoji, CRLF and a byte order mark", () => {
    const xml = `\ufeff<safe>\r\n<!-- 😀 --><service mode="lite"/>\r\n</safe>`;
    const parsed = parseUserConfig(xml);
    expect(parsed.ok ? null : parsed.error[0]).toMatchObject({ line: 2, column: 26 });
  });
  test("never contain terminal control characters", () => {
    const message = errorsOf(`<safe><service mode="\u202e&#x9b;31m"/></safe>`).join();
    expect(message).not.toMatch(/[\u202e\u009b]/u);
  });
});

describe("macros", () => {
  const withMacro = (before: string, value: string) =>
    `${before}<safe>${inMirror(`<rfs><replicated dir="${value}"/></rfs>`).replace(/<!DOCTYPE safe>|<\/?safe>/gu, "")}</safe>`;
  const dirOf = (xml: string, options?: ParseOptions) => {
    const { config } = parseValid(xml, options);
    return config.mode === "mirror" ? config.rfs?.replicated[0]?.dir : null;
  };
  const environment = new Map([["DATA", "/srv/environment"]]);

  test("may precede <safe> and refer to earlier macros", () => {
    const before = '<macro name="A" value="/srv"/><macro name="B" value="%A%/b"/>';
    expect(dirOf(withMacro(before, "%B%/c"))).toBe("/srv/b/c");
  });
  test("take precedence over environment variables", () => {
    const macro = '<macro name="DATA" value="/srv/macro"/>';
    expect(dirOf(withMacro(macro, "%DATA%"), { environment })).toBe("/srv/macro");
    expect(dirOf(withMacro("", "%DATA%"), { environment })).toBe("/srv/environment");
  });
  test("that are undefined are an error on a node and a warning elsewhere", () => {
    const xml = withMacro('<macro name="DATA_DIR" value="/srv"/>', "%DATA_DIRR%");
    const unknown = 'undefined macro or environment variable "DATA_DIRR"';
    expect(errorsOf(xml, { isOnNode: true })).toEqual([`${unknown}, did you mean "DATA_DIR"?`]);
    expect(warningsOf(xml)).toEqual([`${unknown}: it must be set in each node's environment`]);
    expect(dirOf(xml)).toBe("%DATA_DIRR%");
  });
  test("leave literal percent signs unchanged", () => {
    const xml = inMirror('<user><var name="A" value="50% of 80%"/></user>');
    expect(warningsOf(xml)).toEqual([]);
  });
  test("are rejected when their expansion is too long", () => {
    const macros = Array.from({ length: 40 }, (_, index) =>
      index === 0
        ? '<macro name="m0" value="0123456789"/>'
        : `<macro name="m${index}" value="%m${index - 1}%%m${index - 1}%"/>`,
    );
    expect(errorsOf(`<safe>${macros.join("")}${LIGHT}</safe>`).join()).toContain("4096");
    const long = `<macro name="a" value="${"x".repeat(4000)}"/>`;
    expect(
      errorsOf(`<safe>${long}<macro name="b" value="${"%a%".repeat(100)}"/>${LIGHT}</safe>`),
    ).toEqual(["the value is too long after macro expansion"]);
  });
  test("must be defined in the file if they set the mode", () => {
    expect(errorsOf('<safe><service mode="%MODE%"/></safe>')).toEqual([
      "mode cannot depend on the node's environment: define its macro in this file",
    ]);
  });
});

describe("validation across elements", () => {
  const address = (addr: string, where = "one_side_alias") =>
    `<vip><interface_list><interface><real_interface><virtual_addr addr="${addr}" where="${where}"/></real_interface></interface></interface_list></vip>`;
  const dirs = (...paths: string[]) =>
    `<rfs>${paths.map((path) => `<replicated dir="${path}"/>`).join("")}</rfs>`;
  const proc = (attributes: string) => `<user/><errd><proc ${attributes}/></errd>`;
  const check = (inner: string) => `<check>${inner}</check>`;
  const tcp = (when: string, action?: string) => {
    const attributes = `ident="a" when="${when}"${action ? ` action="${action}"` : ""}`;
    return check(`<tcp ${attributes}><to addr="127.0.0.1" port="1"/></tcp>`);
  };
  const rule = (text: string) => `<failover><![CDATA[\n  ${text}]]></failover>`;

  test.each<[string, string]>([
    ['<safe><service mode="mirror"/></safe>', "a mirror module needs a <heart>"],
    ['<safe><service mode="farm"/></safe>', "a farm module needs a <farm>"],
    [inFarm(dirs("/srv/a")), "<rfs> requires a mirror module"],
    [inMirror('<farm><lan name="x"/></farm>'), "<farm> requires a farm module"],
    [inMirror("", '<heartbeat name="a" ident="flow"/>'), "the module has no <rfs>"],
    [
      inMirror("", '<heartbeat name="a"/><heartbeat name="a"/>'),
      'name "a": list each network once',
    ],
    [inMirror("", "<heartbeat/>"), '<heartbeat> needs attribute "name"'],
    [
      inMirror("", `<heartbeat>${'<server addr="192.0.2.1"/>'.repeat(3)}</heartbeat>`),
      "too many nodes: a mirror keeps its data on two nodes",
    ],
    [
      inMirror("").replace("<heart>", '<heart pulse="20s" timeout="30s">'),
      "heartbeatMs 20000 and detectAfterMs 30000 conflict",
    ],
    [inMirror(dirs("/srv/a", "/srv/a/b")), "which is already replicated"],
    [inMirror(dirs("/srv/a/b", "/srv/a")), "and is already replicated"],
    [inMirror(dirs("/srv/a", "/srv/a/")), '"/srv/a" is already replicated'],
    [inMirror('<rfs><replicated dir="/srv/a"/><flow name="nett"/></rfs>'), 'did you mean "net"?'],
    [
      inMirror('<rfs ruzone_blocksize="1000000"><replicated dir="/srv/a"/></rfs>'),
      "multiple of reipacketsize",
    ],
    [inMirror(address("192.0.2.1", "alias")), 'in a mirror module, attribute "where" must be'],
    [inFarm(address("192.0.2.1")), 'in a farm module, attribute "where" must be "alias"'],
    [inMirror("<errd/>"), "<errd> needs a <user>"],
    [inMirror(proc('name="averylongcommandname" class="prim"')), "have 1 to 15 bytes"],
    [inMirror(proc('name="a" class="prim" action="my_handler"')), "requires a custom class"],
    [
      inMirror(proc('name="a" class="x" atleast="3" atmax="2"')),
      "atmax (2) is less than atleast (3)",
    ],
    [inFarm(proc('name="a" class="prim"')), 'in a farm module use "both"'],
    [inMirror(proc('name="a" class="x" restart_services="a"')), 'requires service="yes"'],
    [inMirror(tcp("pre", "restart")), 'when "pre" allows only the actions "wait"'],
    [inMirror(tcp("prim", "wait")), 'when "prim" allows only the actions "stop"'],
    [inFarm(tcp("prim")), 'in a farm module use "both"'],
    [inMirror(tcp("both") + tcp("both")), 'ident "a": use a unique'],
    [
      inMirror(check('<splitbrain ident="a" arg="192.0.2.1"/><splitbrain ident="b" arg="::1"/>')),
      "only one <splitbrain> is allowed per module",
    ],
    [inMirror(check('<splitbrain ident="a" arg="-c"/>')), 'witness "-c" is not an address'],
    [inMirror('<failover handle_time="12s"/>'), "handle_time must be a multiple of period"],
    [inMirror(rule("a: if (tcp.x == dwn) then stop();")), 'did you mean "down"?'],
    [inFarm(rule("a: if (remote.tcp.x == down) then stop();")), "require a mirror module"],
  ])("%s", (xml, message) => {
    expect(errorsOf(xml).join("\n")).toContain(message);
    expect(errorsOf(xml)).toHaveLength(1);
  });

  test("an error in a rule points into the CDATA section", () => {
    const parsed = parseUserConfig(inMirror(rule("a: if (tcp.x == dwn) then stop();")));
    const [problem] = parsed.ok ? [] : parsed.error;
    expect(problem?.sourceLine.slice((problem?.column ?? 0) - 1)).toMatch(/^dwn/u);
  });
  test.each([
    "169.254.169.254",
    "0.0.0.0",
    "127.0.0.1",
    "224.0.0.1",
    "255.255.255.255",
    "::1",
    "::",
    "fe80::1",
    "::ffff:169.254.169.254",
    "0x7f.1",
    "127.1",
    "2130706433",
    "0177.0.0.1",
    "192.0.2.1&#10;",
  ])("%s is rejected as a virtual IP", (addr) => {
    expect(errorsOf(inMirror(address(addr)))).toHaveLength(1);
  });
  test("allowLoopback permits a loopback address but not a link-local one", () => {
    const options = { allowLoopback: true };
    expect(errorsOf(inMirror(address("127.0.0.50")), options)).toEqual([]);
    expect(errorsOf(inMirror(address("169.254.169.254")), options)).toHaveLength(1);
  });
  test.each([
    "/",
    "/etc",
    "/proc",
    "/proc/self",
    "/run/x",
    "/usr/lib/x",
    "srv/data",
    "/srv/../etc",
    "/srv//a",
    "/srv/.",
    "C:\\data",
    "/var/lib/mirrorfarm/modules",
    "/srv/a&#10;b",
  ])("%s is rejected as a replicated directory", (dir) => {
    expect(errorsOf(inMirror(dirs(dir)))).toHaveLength(1);
  });
  test("a <tcp> with when=pre defaults to the action wait", () => {
    expect(parseValid(inMirror(tcp("pre"))).config.checks[0]?.action).toBe("wait");
  });
});

test("a typical SafeKit farm is accepted, with a warning for the ignored setting", () => {
  const file = `<!DOCTYPE safe>
<safe>
  <macro name="VIRTUAL_IP" value="192.0.2.50"/>
  <service mode="farm" maxloop="3" loop_interval="24">
    <farm port="4803"><lan name="default"/></farm>
    <vip><interface_list><interface check="on" arpreroute="on">
      <virtual_interface type="vmac_directed">
        <virtual_addr addr="%VIRTUAL_IP%" where="alias" check="on"/>
      </virtual_interface></interface></interface_list>
      <loadbalancing_list><group name="Http_Service">
        <cluster><host name="node1" power="1"/><host name="node2" power="1"/></cluster>
        <rule port="80" proto="tcp" filter="on_addr"/>
      </group></loadbalancing_list>
    </vip>
    <user nicestoptimeout="300" forcestoptimeout="300" logging="userlog"/>
    <errd polltimer="10"><proc name="httpd" atleast="1" action="restart" class="both"/></errd>
    <check><tcp ident="web" when="both"><to addr="127.0.0.1" port="80"/></tcp></check>
  </service>
</safe>`;
  expect(parseValid(file).config.mode).toBe("farm");
  expect(warningsOf(file)).toEqual([expect.stringContaining('attribute "port" of <farm>')]);
});
