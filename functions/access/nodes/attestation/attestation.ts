/**
 * Attested joins need no token or secret in the machine's user data. The cloud signs the machine's
 * identity, and the cluster's rules determine which machines may join as which node.
 */
import { createHash } from "node:crypto";
import type { JWTVerifyGetKey } from "jose";
import {
  type AttestedJoinRequest,
  type AttestedMachine,
  joinStatement,
  machineName,
  matchesRule,
} from "#model/contract/access/attested-join.ts";
import type { EnrolAnswer } from "#model/contract/access/enrolment.ts";
import { type ApiFailure, failure, invalidField } from "#model/contract/errors.ts";
import { assertNever } from "#model/shared/assert.ts";
import { err, ok, type Result } from "#model/shared/result.ts";
import { declareNode } from "../../../state/change-cluster.ts";
import type { ControlPlane } from "../../../state/control-plane.ts";
import type { Nonces } from "../../../state/nonces.ts";
import type { CertificateAuthority } from "../certificate-authority.ts";
import { proveKey } from "../certificate-authority.ts";
import { admitNode } from "../enrolment.ts";
import type { Incumbents } from "../incumbents.ts";
import { releaseNode } from "../replacement.ts";
import { identifyAwsCaller } from "./aws-caller.ts";
import type { AzureTrust } from "./azure-document.ts";
import { Challenges } from "./challenges.ts";

/** Join requests are unauthenticated, and each verification may call a cloud API. */
const CONCURRENT_JOINS_MAX = 16;

/** Endpoints and trust anchors for verifying instance identities. */
export interface Issuers {
  /** Maps an AWS host name to a URL. */
  readonly awsUrl?: (host: string) => string;
  readonly azure?: AzureTrust;
  readonly google?: JWTVerifyGetKey;
}

export interface AttestationPorts {
  readonly cp: ControlPlane;
  readonly ca: CertificateAuthority;
  readonly incumbents: Incumbents;
  /** Shared by all control plane processes. */
  readonly nonces: Nonces;
  /** Defaults to the real clouds. */
  readonly issuers?: Issuers;
}

export class Attestation {
  readonly #ports: AttestationPorts;
  readonly #challenges: Challenges;
  #azure: AzureTrust | null;
  #google: JWTVerifyGetKey | null;
  #running = 0;

  constructor(ports: AttestationPorts) {
    this.#ports = ports;
    const { records, clock, random } = ports.cp;
    this.#challenges = new Challenges({ records, clock, random, nonces: ports.nonces });
    this.#azure = ports.issuers?.azure ?? null;
    this.#google = ports.issuers?.google ?? null;
  }

  challenge(): ReturnType<Challenges["make"]> {
    return this.#challenges.make();
  }

  /** Issues a certificate for a verified instance identity and a signing request. */
  async join(request: AttestedJoinRequest): Promise<Result<EnrolAnswer, ApiFailure>> {
    if (!(await this.#challenges.isValid(request.challenge))) return err(BAD_CHALLENGE);
    const key = await proveKey(request.csr);
    if (!key.ok) return err(invalidField("csr", `certificate request: ${key.error}`));
    if (this.#running >= CONCURRENT_JOINS_MAX) {
      return err(failure("tooMany", "too many concurrent join requests", "try again"));
    }
    this.#running += 1;
    let machine: Result<AttestedMachine, ApiFailure>;
    try {
      machine = await this.#identify(request);
    } finally {
      this.#running -= 1;
    }
    if (!machine.ok) return machine;
    const { cp, ca, incumbents } = this.#ports;
    const { clusterId, nodeId, addresses } = request;
    const authorized = await this.#authorize(clusterId, nodeId, machine.value, key.value.publicKey);
    if (!authorized.ok) return authorized;
    if (!(await this.#challenges.redeem(request.challenge))) return err(BAD_CHALLENGE);
    if (authorized.value.isReplaced) {
      const freed = await releaseNode(cp, incumbents, clusterId, nodeId, "control-plane");
      if (!freed.ok) return freed;
    }
    const declared = await declareNode(cp, clusterId, nodeId, addresses);
    if (!declared.ok) return declared;
    return admitNode(cp, ca, incumbents, {
      clusterId,
      nodeId,
      key: key.value,
      machine: machineName(machine.value),
      expectedKey: authorized.value.key,
      text: `${nodeId} enrolled as ${machineName(machine.value)}`,
    });
  }

  /** Loads the Azure and Google verifiers on first use. */
  async #identify(request: AttestedJoinRequest): Promise<Result<AttestedMachine, ApiFailure>> {
    const { evidence } = request;
    const statement = createHash("sha256").update(joinStatement(request)).digest("hex");
    switch (evidence.cloud) {
      case "aws":
        return identifyAwsCaller(evidence, statement, this.#ports.issuers?.awsUrl);
      case "azure": {
        const { identifyAzureMachine, publicAzureTrust } = await import("./azure-document.ts");
        this.#azure ??= publicAzureTrust();
        const nowMs = this.#ports.cp.clock.nowMs();
        return identifyAzureMachine(evidence.document, statement, this.#azure, nowMs);
      }
      case "gcp": {
        const { googleKeys, identifyGcpInstance } = await import("./gcp-token.ts");
        this.#google ??= googleKeys();
        return identifyGcpInstance(evidence.token, statement, this.#google);
      }
      default:
        return assertNever(evidence);
    }
  }

  /** Checks that the machine may join as this node with this key. */
  async #authorize(
    clusterId: string,
    nodeId: string,
    machine: AttestedMachine,
    publicKey: string,
  ): Promise<Result<Authorization, ApiFailure>> {
    const { cp, incumbents } = this.#ports;
    const rules = (await cp.machines.read(clusterId, nodeId))?.value;
    const name = machineName(machine);
    if (rules?.former?.includes(name)) {
      const text = `this machine was revoked or replaced as ${nodeId}`;
      return err(failure("forbidden", text, "join again with a new token"));
    }
    if (!rules?.machines.some((rule) => matchesRule(rule, machine))) {
      const facts = Object.values(machine).join(" ");
      const text = `no machine rule of ${nodeId} in ${clusterId} matches this machine (${facts})`;
      return err(
        failure("forbidden", text, `run mirrorfarm node allow ${nodeId} …, or join with a token`),
      );
    }
    const known = (await cp.nodes.read(clusterId, nodeId))?.value;
    // The same key indicates a retry after a lost response.
    if (known === undefined || known.publicKey === publicKey) {
      return ok({ key: known?.publicKey ?? null, isReplaced: false });
    }
    // Only a different machine may replace the node. Otherwise any local process with access to the
    // metadata service could hijack it.
    const isAnother = known.machine !== undefined && known.machine !== name;
    const mayReplace = rules.replaces === true && isAnother;
    const reason = mayReplace
      ? await incumbents.presenceReason(clusterId, nodeId)
      : `${nodeId} is already enrolled with another key`;
    if (reason === null) return ok({ key: null, isReplaced: true });
    return err(
      failure("conflict", reason, `run mirrorfarm node replace ${nodeId}, or join with a token`),
    );
  }
}

interface Authorization {
  /** The node's key at authorization; null if it has none or the key is about to be revoked. */
  readonly key: string | null;
  /** The previous machine is gone, and the rules allow its replacement. */
  readonly isReplaced: boolean;
}

const BAD_CHALLENGE = failure(
  "badToken",
  "invalid challenge: unknown, already used, or older than 5 minutes",
  "request a new one",
);
