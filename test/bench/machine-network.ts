/** nginx in a machine against nginx on a host without Mirrorfarm, in both network modes. */
import { installPackages } from "../site/packages.ts";
import type { Site } from "../site/site.ts";
import type { TestMachine } from "../system/systemd/machine/test-machine.ts";
import type { Report } from "./figures.ts";

const PLAIN_HOST = "10.77.0.10";
const GOAL = 0.95;
const SERVE = `echo 'server { listen 8090; access_log off; root /dev/shm; }' >/etc/nginx/sites-enabled/default
  echo >/dev/shm/small; head -c 128M /dev/zero >/dev/shm/large; systemctl restart nginx`;
/** The options of ab. Without keep-alive, each request is a new connection. */
const LOADS = [
  ["TCP throughput", "-k -c 1", "large"],
  ["connections a second", "-c 8", "small"],
] as const;

async function rateOf(site: Site, options: string, url: string): Promise<number> {
  const output = await site.on("client", `ab -q -t 5 -n 1000000 ${options} ${url}`);
  return Number(/Transfer rate: +([\d.]+)/.exec(output)?.[1]);
}

export async function measureNetwork(
  site: Site,
  box: TestMachine,
  rounds: number,
  report: Report,
): Promise<void> {
  await installPackages(site, ["apache2-utils"], ["client"]);
  await installPackages(site, ["nginx-light"], ["control"]);
  await site.on("control", SERVE);
  await box.install(["nginx-light"]);
  for (const [mode, link] of [
    ["routed", "routed"],
    ["direct", "auto"],
  ]) {
    await site.cli(`module create box --template machine --set link=${link}`);
    await site.cli("module restart box");
    await box.run(SERVE);
    for (const [title, options, file] of LOADS) {
      const rate = (host: string): Promise<number> =>
        rateOf(site, options, `http://${host}:8090/${file}`);
      const ratios: number[] = [];
      for (let round = 0; round < rounds; round += 1)
        ratios.push((await rate(box.address)) / (await rate(PLAIN_HOST)));
      report(`${mode} mode: ${title} against a plain host`, ratios, GOAL, "least");
    }
  }
  await box.run("systemctl disable -q --now nginx");
}
