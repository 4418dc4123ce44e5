/** Stands in for the public CAs: the workstation and the VMs trust `public-ca.crt`. */
import { writeFileSync } from "node:fs";
import { createCaKey, fileCaKey } from "../../../../functions/access/nodes/ca-key.ts";
import {
  createCaCertificate,
  openCa,
} from "../../../../functions/access/nodes/certificate-authority.ts";
import { HOST } from "./layout.ts";

const key = fileCaKey(createCaKey());
const root = await createCaCertificate(key, Date.now());
writeFileSync("public-ca.crt", root);
const issued = await (await openCa(root, key, Date.now)).issueForListener([HOST]);

export const TLS = { key: issued.keyPem, cert: issued.certificatePem };
