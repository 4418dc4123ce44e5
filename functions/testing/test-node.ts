/** For tests: a node with a real key, enrolled by a real token, signing real requests. */
import "reflect-metadata";
import { createHash, KeyObject, randomBytes, sign, webcrypto } from "node:crypto";
import { Pkcs10CertificateRequestGenerator } from "@peculiar/x509";
import { EnrolAnswer } from "#model/contract/access/enrolment.ts";
import {
  canonicalRequest,
  SIGNATURE_HEADERS,
  signerName,
} from "#model/contract/access/signature.ts";
import { type Answer, call, type TestServer } from "./test-server.ts";

const P256 = { name: "ECDSA", namedCurve: "P-256" } as const;

export class TestNode {
  readonly clusterId: string;
  readonly nodeId: string;
  readonly #server: TestServer;
  readonly #keys: webcrypto.CryptoKeyPair;
  #certificate: EnrolAnswer | null = null;

  private constructor(
    server: TestServer,
    clusterId: string,
    nodeId: string,
    keys: webcrypto.CryptoKeyPair,
  ) {
    this.#server = server;
    this.clusterId = clusterId;
    this.nodeId = nodeId;
    this.#keys = keys;
  }

  /** A node that is not enrolled yet. */
  static async make(server: TestServer, nodeId: string, clusterId = "prod"): Promise<TestNode> {
    const keys = await webcrypto.subtle.generateKey(P256, true, ["sign", "verify"]);
    return new TestNode(server, clusterId, nodeId, keys);
  }

  static async enrolled(server: TestServer, nodeId: string, clusterId = "prod"): Promise<TestNode> {
    const node = await TestNode.make(server, nodeId, clusterId);
    const response = await node.enrol(await server.token(nodeId, clusterId));
    node.#certificate = EnrolAnswer.parse(response.json);
    return node;
  }

  get certificate(): EnrolAnswer {
    if (this.#certificate === null) throw new Error(`${this.nodeId} is not enrolled`);
    return this.#certificate;
  }

  async csr(): Promise<string> {
    const request = await Pkcs10CertificateRequestGenerator.create({
      name: `CN=${this.nodeId}`,
      keys: this.#keys,
      signingAlgorithm: { name: "ECDSA", hash: "SHA-256" },
    });
    return request.toString("pem");
  }

  async enrol(token: string, nodeId = this.nodeId): Promise<Answer> {
    const body = JSON.stringify({ token, nodeId, csr: await this.csr() });
    return this.#send("POST", "/v1/nodes/enrol", body, {});
  }

  call(method: string, path: string, body?: object): Promise<Answer> {
    const text = body === undefined ? "" : JSON.stringify(body);
    const timeMs = Date.now();
    const nonce = randomBytes(16).toString("base64url");
    const node = signerName(this.clusterId, this.nodeId);
    const bodySha256 = createHash("sha256").update(text).digest("hex");
    const canonical = canonicalRequest({ method, path, bodySha256, timeMs, nonce, node });
    const headers = {
      [SIGNATURE_HEADERS.node]: node,
      [SIGNATURE_HEADERS.time]: `${timeMs}`,
      [SIGNATURE_HEADERS.nonce]: nonce,
      [SIGNATURE_HEADERS.signature]: this.sign(canonical),
    };
    return this.#send(method, path, text, headers);
  }

  report(body: object): Promise<Answer> {
    return this.call("POST", "/v1/nodes/self/report", body);
  }

  sign(text: string): string {
    const key = KeyObject.from(this.#keys.privateKey);
    return sign("sha256", Buffer.from(text), { key, dsaEncoding: "ieee-p1363" }).toString(
      "base64url",
    );
  }

  #send(
    method: string,
    path: string,
    body: string,
    headers: Readonly<Record<string, string>>,
  ): Promise<Answer> {
    const ca = this.#server.served.caCertificate;
    return call(method, `${this.#server.served.agentUrl}${path}`, {
      ca,
      headers: body === "" ? headers : { ...headers, "content-type": "application/json" },
      ...(body === "" ? {} : { body }),
    });
  }
}
