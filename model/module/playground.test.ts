import { expect, test } from "vitest";
import { unwrap } from "../testing/unwrap.ts";
import { parseUserConfig } from "./parse-user-config.ts";
import { whyNotInPlayground } from "./playground.ts";

const VIP = `<vip><interface_list><interface><real_interface>
  <virtual_addr addr="10.0.0.50" where="one_side_alias"/>
</real_interface></interface></interface_list></vip>`;
const UNIT = '<errd><proc name="app" service="yes" class="prim" action="restart"/></errd>';

test.each([
  ["%FARM_DATA%/app", "", null],
  ["/srv/%NODE_NAME%", "", null],
  ["/srv/app", "", "both would mount /srv/app: use a path below %FARM_DATA%"],
  ["%FARM_DATA%/app", VIP, "they cannot move the virtual IP 10.0.0.50"],
  ["%FARM_DATA%/app", UNIT, "both would control the unit app.service"],
])("checks a mirror of %s with %j", (dir, more, reason) => {
  const xml = `<safe><service mode="mirror"><heart><heartbeat name="default"/></heart>
    <rfs><replicated dir="${dir}"/></rfs><user/>${more}</service></safe>`;
  expect(whyNotInPlayground(unwrap(parseUserConfig(xml)).config)).toBe(reason);
});
