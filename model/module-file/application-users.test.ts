import { expect, test } from "vitest";
import { applicationUsers } from "./application-users.ts";

test.each([
  'su app -s /bin/sh -c "psql -U ann"',
  '/bin/su - "app" -c launch # was: su ann',
  "su -s /bin/sh -c 'launch -u ann; true' app; mail ann",
  'sh -c "runuser -l app -c launch"',
  "runuser -u app -- launch -u ann",
  "sudo -iu app launch; sudo mysql -u ann",
  "setpriv --regid staff --reuid=app launch",
  "start-stop-daemon --start \\\n  --chuid app:staff --exec launch",
  "systemd-run --uid=$OWNER launch",
  `name="$OWNER"\nsu "\${name}" -c launch`,
  `name=\${name:-app}\nsu $name`,
  'as_user() { su "$1" -c "$2"; }\nas_user app launch\nmail ann',
])("finds the user of %j", (script) => {
  expect(applicationUsers([script], [{ name: "OWNER", value: "app" }])).toEqual(["app"]);
});

test("a module can declare the users that its scripts do not name", () => {
  const scripts = ["su $(cat /etc/owner) -c launch; chown ann /srv"];
  expect(applicationUsers(scripts, [])).toEqual([]);
  const declared = [{ name: "APPLICATION_USERS", value: "app, 999" }];
  expect(applicationUsers(scripts, declared)).toEqual(["app", "999"]);
});
