// The certificate library reads decorator metadata, so this import comes before it.
import "reflect-metadata";
import { chmod, readFile, stat, writeFile } from "node:fs/promises";
import { join } from "node:path";
import * as x509 from "@peculiar/x509";
import { afterEach, beforeAll, beforeEach, describe, expect, test } from "vitest";
import * as z from "zod/mini";
import { EnrolRequest, nodeUri } from "#model/contract/access/enrolment.ts";
import { err, ok } from "#model/shared/result.ts";
import { folderForTest } from "../../../test/setup/temporary-folder.ts";
import { ProblemList } from "../../platform/reports/problem-list.ts";
import {
  type Handler,
  respondWithJson,
  startTestControlPlane,
} from "../control-plane/testing/test-control-plane.ts";
import { loadIdentity } from "../identity/identity-store.ts";
import { isSignedBy, signingKey, signText } from "../identity/node-signature.ts";
import { TestAuthority } from "../identity/testing/test-authority.ts";
import { enrol } from "./enrol.ts";
import { keepCertificateFresh, renewalDueMs } from "./renewal.ts";

const SECRET = "s".repeat(43);

let authority: TestAuthority;
let other: TestAuthority;
let stateDirectory: string;
const cleanUps: (() => Promise<void>)[] = [];

beforeAll(async () => {
  authority = await TestAuthority.create();
  other = await TestAuthority.create("CN=other");
});
beforeEach(() => {
  stateDirectory = folderForTest("mirrorfarm-enrol-");
});
afterEach(async () => {
  for (const cleanUp of cleanUps.splice(0)) await cleanUp();
});

/** Issues a certificate as the control plane does, for an enrolment or a renewal. */
const issueCertificate =
  (nodeId = "node1"): Handler =>
  async (received, response) => {
    const { csr } = z.object({ csr: z.string() }).parse(JSON.parse(received.body));
    const request = new x509.Pkcs10CertificateRequest(csr);
    if (!(await request.verify())) throw new Error("the request is not signed by its key");
    const notBefore = new Date(Math.floor(Date.now() / 1000) * 1000);
    const notAfter = new Date(notBefore.getTime() + 3_600_000);
    const certificate = await authority.sign(request.publicKey, {
      names: [
        { type: "dns", value: nodeId },
        { type: "url", value: nodeUri("lab", nodeId) },
      ],
      notBefore,
      notAfter,
    });
    respondWithJson(response, 200, {
      clusterId: "lab",
      nodeId,
      certificate,
      caCertificate: authority.caPem,
      notBeforeMs: notBefore.getTime(),
      notAfterMs: notAfter.getTime(),
      serverTimeMs: Date.now(),
    });
  };

async function serve(handler: Handler, options = {}, issuer = authority) {
  const server = await startTestControlPlane(issuer, handler, options);
  cleanUps.push(() => server.close());
  return server;
}

const enrolAt = (controlPlaneUrl: string, token = `mft1.${SECRET}.${authority.fingerprint}`) =>
  enrol({ stateDirectory, controlPlaneUrl, token, nodeId: "node1" });

async function enrolNode() {
  const enrolled = await enrolAt((await serve(issueCertificate())).url);
  if (!enrolled.ok) throw new Error(enrolled.error.message);
  return enrolled.value;
}

describe("enrolment", () => {
  test("exchanges a token for an identity that survives a restart", async () => {
    const server = await serve(issueCertificate());
    const enrolled = await enrolAt(server.url);
    expect(enrolled.ok && enrolled.value.clusterId).toBe("lab");
    expect(await loadIdentity(stateDirectory)).toEqual(enrolled);
    const sent = EnrolRequest.parse(JSON.parse(server.received[0]?.body ?? ""));
    expect(sent).toMatchObject({ nodeId: "node1" });
    expect((await stat(join(stateDirectory, "node.key"))).mode & 0o777).toBe(0o600);
    if (!enrolled.ok) return;
    const { keyPem, certificatePem } = enrolled.value;
    const signature = signText("a text", signingKey(keyPem));
    expect(isSignedBy("a text", signature, certificatePem)).toBe(true);
    expect(isSignedBy("another text", signature, certificatePem)).toBe(false);
    expect(isSignedBy("a text", "nonsense", certificatePem)).toBe(false);
  });

  test("does not send the token to a server whose CA has another fingerprint", async () => {
    const server = await serve(issueCertificate(), {}, other);
    const enrolled = await enrolAt(server.url);
    expect(enrolled).toMatchObject({ ok: false, error: { kind: "wrongControlPlane" } });
    expect(server.received).toEqual([]);
  });

  test("does not send the token to a server whose chain lacks the CA", async () => {
    const server = await serve(issueCertificate(), { showsCa: false }, other);
    // TLS itself verifies that the chain leads to the cluster's CA.
    const enrolled = await enrolAt(server.url);
    expect(enrolled.ok).toBe(false);
    expect(server.received).toEqual([]);
  });

  test("does not send the token to a node that poses as the control plane", async () => {
    const server = await serve(issueCertificate(), { name: "node2" });
    const enrolled = await enrolAt(server.url);
    expect(enrolled).toMatchObject({ ok: false, error: { kind: "unreachable" } });
    expect(server.received).toEqual([]);
  });

  test("retries with the same key after a lost response", async () => {
    const server = await serve((_, response) => response.destroy());
    expect(await enrolAt(server.url)).toMatchObject({ error: { kind: "unreachable" } });
    const keyBefore = await readFile(join(stateDirectory, "node.key"), "utf8");
    server.handler = issueCertificate();
    expect((await enrolAt(server.url)).ok).toBe(true);
    expect(await readFile(join(stateDirectory, "node.key"), "utf8")).toBe(keyBefore);
  });

  test.each([
    ["mft1.short.00", "https://127.0.0.1:1", "badToken"],
    [`mft1.${SECRET}.${"0".repeat(64)}`, "http://127.0.0.1:1", "unreachable"],
    [`mft1.${SECRET}.${"0".repeat(64)}`, "https://127.0.0.1:1", "unreachable"],
  ])("returns an error for %s at %s", async (token, url, kind) => {
    expect(await enrolAt(url, token)).toMatchObject({ ok: false, error: { kind } });
  });
});

describe("a stored identity", () => {
  beforeEach(async () => {
    await enrolNode();
  });

  test("is damaged if the key does not match the certificate", async () => {
    const { keyPem } = await other.issueNode("lab", "node1");
    await writeFile(join(stateDirectory, "node.key"), keyPem);
    expect(await loadIdentity(stateDirectory)).toMatchObject({
      error: { kind: "damaged", detail: "node.key is not the key of node.crt" },
    });
  });

  test.each(["node.json", "node.crt", "node.key"])(
    "is damaged if %s is malformed",
    async (name) => {
      await writeFile(join(stateDirectory, name), "{");
      expect(await loadIdentity(stateDirectory)).toMatchObject({ error: { kind: "damaged" } });
    },
  );

  test("restricts a key file that other users can read", async () => {
    await chmod(join(stateDirectory, "node.key"), 0o644);
    await loadIdentity(stateDirectory);
    expect((await stat(join(stateDirectory, "node.key"))).mode & 0o777).toBe(0o600);
  });
});

test("a certificate is renewed at half of its life, with the same key", async () => {
  const identity = await enrolNode();
  const { notBeforeMs, notAfterMs } = identity;
  expect(renewalDueMs(identity)).toBe(notBeforeMs + (notAfterMs - notBeforeMs) / 2);
  const end = new AbortController();
  const renewedCertificates: string[] = [];
  const keep = (nowMs: number): Promise<void> =>
    keepCertificateFresh(identity, {
      nowMs: () => nowMs,
      stateDirectory,
      renew: async (csr) => {
        const request = new x509.Pkcs10CertificateRequest(csr);
        const certificate = await authority.sign(request.publicKey, {
          names: [{ type: "dns", value: "node1" }],
        });
        const validity = { notBeforeMs: nowMs, notAfterMs: nowMs + 3_600_000, serverTimeMs: nowMs };
        const names = { clusterId: "lab", nodeId: "node1" };
        return { ok: true, value: { ...names, certificate, caCertificate: "", ...validity } };
      },
      onRenewed: ({ certificatePem, keyPem }) => {
        expect(keyPem).toBe(identity.keyPem);
        renewedCertificates.push(certificatePem);
        end.abort();
      },
      signal: end.signal,
    });
  const tooEarly = keep(renewalDueMs(identity) - 60_000);
  await keep(renewalDueMs(identity));
  await tooEarly;
  expect(renewedCertificates).toHaveLength(1);
  expect(await readFile(join(stateDirectory, "node.crt"), "utf8")).toBe(renewedCertificates[0]);
});

test("an expired certificate is reported until a retry renews it, even if it cannot be stored", async () => {
  const identity = await enrolNode();
  const nowMs = identity.notAfterMs + 1;
  const renewal = {
    clusterId: "lab",
    nodeId: "node1",
    certificate: "renewed",
    caCertificate: identity.caPem,
    notBeforeMs: nowMs,
    notAfterMs: nowMs + 3_600_000,
    serverTimeMs: nowMs,
  };
  const events: string[] = [];
  const end = new AbortController();
  const problems = new ProblemList(() => {
    events.push(problems.all[0]?.code ?? "cleared");
    if (problems.all.length === 0) end.abort();
  });
  await keepCertificateFresh(identity, {
    nowMs: () => nowMs,
    stateDirectory: join(import.meta.filename, "not-a-directory"),
    renew: async () => (events.length === 0 ? err("unreachable") : ok(renewal)),
    onRenewed: ({ certificatePem }) => events.push(certificatePem),
    problems,
    signal: end.signal,
  });
  expect(events).toEqual(["certificateExpired", "renewed", "cleared"]);
});

test("a certificate that is dated a year ahead is renewed at once", async () => {
  const identity = await enrolNode();
  const end = new AbortController();
  await keepCertificateFresh(identity, {
    nowMs: () => identity.notBeforeMs - 365 * 86_400_000,
    stateDirectory: join(import.meta.filename, "not-a-directory"),
    renew: async () => err(end.abort("renewal requested")),
    onRenewed: () => undefined,
    signal: end.signal,
  });
  expect(end.signal.reason).toBe("renewal requested");
});
