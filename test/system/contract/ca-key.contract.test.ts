import { createPrivateKey, verify, X509Certificate } from "node:crypto";
import { KMSClient } from "@aws-sdk/client-kms";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { EmulatedKey } from "../../../demo/cloud-emulator/testing/aws/kms/emulated-key.ts";
import { type CaKey, createCaKey, fileCaKey } from "../../../functions/access/nodes/ca-key.ts";
import {
  createCaCertificate,
  openCa,
} from "../../../functions/access/nodes/certificate-authority.ts";
import { kmsCaKey } from "../../../functions/access/nodes/kms-ca-key.ts";
import { sharedCaCertificate } from "../../../functions/access/nodes/shared-identity.ts";
import { memoryRecordStore } from "../../../functions/state/stores/testing/memory-store.ts";

let kms: EmulatedKey;
let client: KMSClient;
beforeAll(async () => {
  kms = await EmulatedKey.start();
  client = new KMSClient({
    region: "eu-west-1",
    endpoint: kms.endpoint,
    credentials: { accessKeyId: "test", secretAccessKey: "test" },
  });
});
afterAll(async () => {
  client.destroy();
  await kms.stop();
  expect(kms.violations).toEqual([]);
});

const KEYS: readonly (readonly [string, () => CaKey])[] = [
  ["in a file", () => fileCaKey(createCaKey())],
  ["in KMS", () => kmsCaKey(client, kms.id)],
];

describe.each(KEYS)("a key %s", (_, open) => {
  test("issues certificates that verify against the CA certificate", async () => {
    const key = open();
    const caPem = await createCaCertificate(key, Date.now());
    const ca = new X509Certificate(caPem);
    expect(ca.ca).toBe(true);
    expect(ca.verify(ca.publicKey)).toBe(true);
    // Repeat to cover DER signatures whose r or s has leading zeros.
    for (let round = 0; round < 20; round += 1) {
      const issued = await (await openCa(caPem, key, Date.now)).issueForListener(["10.0.0.1"]);
      const leaf = new X509Certificate(issued.certificatePem);
      expect(leaf.checkIssued(ca) && leaf.verify(ca.publicKey)).toBe(true);
      expect(leaf.checkPrivateKey(createPrivateKey(issued.keyPem))).toBe(true);
      expect(leaf.checkIP("10.0.0.1")).toBe("10.0.0.1");
    }
  });
});

test("a key in KMS signs although its first request fails", async () => {
  const key = kmsCaKey(client, kms.id);
  const ca = new X509Certificate(await createCaCertificate(key, Date.now()));
  kms.errorsLeft = 1;
  const signature = await key.sign(Buffer.from("text"));
  expect(verify("sha256", Buffer.from("text"), ca.publicKey, signature)).toBe(true);
});

test("a KMS key with the wrong usage is refused", async () => {
  kms.usage = "KEY_AGREEMENT";
  const creating = createCaCertificate(kmsCaKey(client, kms.id), Date.now());
  await expect(creating).rejects.toThrow("expected ECC_NIST_P256, SIGN_VERIFY");
  kms.usage = "SIGN_VERIFY";
});

test("concurrent processes share one CA certificate, and a different key is refused", async () => {
  const records = memoryRecordStore("store-1");
  const own = { key: kmsCaKey(client, kms.id), keyId: kms.id };
  const open = () => sharedCaCertificate(records, own, Date.now());
  const [first, ...others] = await Promise.all([open(), open(), open()]);
  expect(new Set([first, ...others, await open()]).size).toBe(1);
  const other = { key: fileCaKey(createCaKey()), keyId: "another" };
  await expect(sharedCaCertificate(records, other, Date.now())).rejects.toThrow("nodes trust");
});
