/** `cloud-cluster-main.ts CLOUD self-hosted|aws`: writes the CLI's variables to the file `cluster.env`. */
import { writeFileSync } from "node:fs";
import * as z from "zod/mini";
import { CLOUDS } from "../cloud/options.ts";
import { startCloudCluster } from "./cloud-cluster.ts";

const [cloud, host] = process.argv.slice(2);
const { environment } = await startCloudCluster(z.enum(CLOUDS).parse(cloud), host === "aws");
const lines = Object.entries(environment).map(([name, value]) => `export ${name}=${value}\n`);
writeFileSync("cluster.env", lines.join(""));
