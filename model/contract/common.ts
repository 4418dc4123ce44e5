/**
 * Basic types for the wire schemas that the agents, control plane, console and CLI share.
 *
 * In this folder, objects drop unknown fields so that newer peers can add some, and every string,
 * list and number is bounded because input is untrusted. Nothing reads a clock or does I/O.
 * `zod/mini` keeps the vote function small.
 */
import * as z from "zod/mini";
import { truncate } from "#model/shared/truncate.ts";
import { allowing, installValidationMessages } from "#model/shared/validation.ts";

// Every program that validates user input loads this file.
installValidationMessages();

/** A node or cluster name. It must be a valid DNS name, because certificates carry it. */
export const NodeName = z
  .string()
  .check(
    z.regex(
      /^[a-z0-9](?:[a-z0-9.-]{0,61}[a-z0-9])?$/,
      allowing(
        "1 to 63 lowercase letters, digits, dots and hyphens, with a letter or digit at each end",
      ),
    ),
  );
export const ClusterName = NodeName;
/** A module's name: a folder name on the nodes, so no dot and no slash. */
export const ModuleName = z
  .string()
  .check(
    z.regex(
      /^[A-Za-z0-9][A-Za-z0-9_-]{0,62}$/,
      allowing("1 to 63 letters, digits, hyphens and underscores, starting with a letter or digit"),
    ),
  );

/** Milliseconds since 1970. */
export const UnixMs = z.int().check(z.nonnegative());
/** A fencing token. */
export const Epoch = z.int().check(z.nonnegative());
/** A count, a size or a duration that is never negative. */
export const Count = z.int().check(z.nonnegative());
export const Sha256Hex = z
  .string()
  .check(z.regex(/^[0-9a-f]{64}$/, allowing("64 lowercase hex digits")));
/** A generated, URL-safe identifier. */
export const Id = z
  .string()
  .check(z.regex(/^[A-Za-z0-9_.:-]{1,80}$/, allowing("1 to 80 letters, digits and _ . : -")));
/** Parsing truncates a longer text instead of rejecting it, and the whole message with it. */
export const truncatedText = (lengthMax: number) =>
  z.string().check(
    z.overwrite((text) => truncate(text, lengthMax)),
    z.maxLength(lengthMax),
  );
/** Human-readable text. Responses are serialized through their schemas, so producers need no limit. */
export const Sentence = truncatedText(1000);
/** Text that must not be truncated: a user's input, a path or a name. */
export const ExactText = z.string().check(z.maxLength(1000));
/** A word such as a network, resource or interface name. */
export const Word = z.string().check(z.minLength(1), z.maxLength(128));
/** An IP address or DNS name. Its exact syntax is validated where it is used. */
export const Address = z
  .string()
  .check(z.regex(/^[A-Za-z0-9.:%-]{1,253}$/, allowing("an IP address or a DNS name")));
/** A certificate or signing request. */
export const Pem = z
  .string()
  .check(z.minLength(32), z.maxLength(16_384), z.startsWith("-----BEGIN "));

export const NODES_MAX = 32;
export const MODULES_MAX = 64;
/** The length of a cluster's list of removed modules. */
export const REMOVED_MAX = 200;
/** The length of a cluster's revocation list. */
export const REVOKED_MAX = 64;
export const IN_SYNC_MAX = 8;

export const NodeNames = z.array(NodeName).check(z.maxLength(NODES_MAX));
export const InSync = z.array(NodeName).check(z.maxLength(IN_SYNC_MAX));
