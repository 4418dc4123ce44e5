/** Tests how a node authenticates a control plane behind a publicly issued certificate. */
import { createServer, type Server } from "node:https";
import { getCACertificates, setDefaultCACertificates } from "node:tls";
import { afterAll, beforeAll, expect, test } from "vitest";
import { publicEndpointStatement } from "#model/contract/agent/public-endpoint.ts";
import { createCaKey, fileCaKey } from "../../../functions/access/nodes/ca-key.ts";
import {
  type CertificateAuthority,
  createCaCertificate,
  openCa,
} from "../../../functions/access/nodes/certificate-authority.ts";
import { findControlPlane } from "../../../node-agent/cluster/enrolment/first-contact.ts";

const defaultRoots = getCACertificates("default");
let [webAuthority, clusterAuthority]: CertificateAuthority[] = [];
let server: Server;
let url = "";
/** The URL that the cluster CA signs. */
let signedUrl = "";

async function newAuthority(): Promise<CertificateAuthority> {
  const key = fileCaKey(createCaKey());
  return openCa(await createCaCertificate(key, Date.now()), key, Date.now);
}

beforeAll(async () => {
  [webAuthority, clusterAuthority] = [await newAuthority(), await newAuthority()];
  const ca = clusterAuthority;
  const { keyPem: key, certificatePem: cert } = await webAuthority.issueForListener(["127.0.0.1"]);
  server = createServer({ key, cert }, async (_, response) => {
    const signature = Buffer.from(await ca.sign(publicEndpointStatement(signedUrl))).toString(
      "base64",
    );
    const endpoint = { url: signedUrl, caCertificate: ca.certificatePem, signature };
    response.writeHead(200, { "content-type": "application/json" }).end(JSON.stringify(endpoint));
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const bound = server.address();
  url = `https://127.0.0.1:${typeof bound === "object" ? bound?.port : 0}`;
  setDefaultCACertificates([...defaultRoots, webAuthority.certificatePem]);
});
afterAll(async () => {
  setDefaultCACertificates(defaultRoots);
  server.closeAllConnections();
  await new Promise((resolve) => server.close(resolve));
});

const find = () => findControlPlane(url, clusterAuthority?.fingerprint ?? "");

test("an endpoint is trusted if the pinned CA signed its URL", async () => {
  signedUrl = url;
  expect(await find()).toMatchObject({ ok: true, value: { usesPublicCa: true } });
});

test("a signature for another URL is rejected", async () => {
  signedUrl = "https://elsewhere.example";
  expect(await find()).toMatchObject({ ok: false, error: { kind: "wrongControlPlane" } });
});

test("a signature by a CA other than the pinned one is rejected", async () => {
  signedUrl = url;
  const found = await findControlPlane(url, (await newAuthority()).fingerprint);
  expect(found).toMatchObject({ ok: false, error: { kind: "wrongControlPlane" } });
});

test("a signed endpoint is rejected if its TLS certificate is untrusted", async () => {
  signedUrl = url;
  setDefaultCACertificates(defaultRoots);
  expect(await find()).toMatchObject({ ok: false, error: { kind: "wrongControlPlane" } });
});
