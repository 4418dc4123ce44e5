/**
 * Each route of the API is declared once, in this folder. The server validates requests and writes
 * the OpenAPI document from the declaration, and clients build typed requests from it (request.ts).
 */
import * as z from "zod/mini";
import type { Permission, RouteRole } from "../access/permissions.ts";

export type Method = "GET" | "POST" | "PUT" | "DELETE";

interface RouteSchemas {
  readonly role: RouteRole;
  /** The path's `:id`, by default an `Id`. `:c`, `:m` and `:n` name a cluster, module and node. */
  readonly id?: z.ZodMiniType<string>;
  readonly query?: z.ZodMiniType;
  /** The schema of a JSON body, or the content types of a binary one. */
  readonly body?: z.ZodMiniType | readonly string[];
  readonly bodyBytesMax?: number;
  /** The schema of a JSON response, or the content type of any other. */
  readonly response: z.ZodMiniType | string;
  /** Replaces `response` in clients, to accept what only a newer control plane sends. */
  readonly clientResponse?: z.ZodMiniType;
  /** By default 200. */
  readonly status?: 200 | 201 | 202;
  /** For the OpenAPI document: the handler reads an `Idempotency-Key` header. */
  readonly idempotencyKey?: "required" | "optional";
  /** The handler waits for a node, and clients repeat the request until it has answered (resume.ts). */
  readonly isResumable?: true;
}

export interface RouteDeclaration extends RouteSchemas, Permission {
  readonly method: Method;
  readonly path: string;
}

export interface JsonRoute extends RouteDeclaration {
  readonly response: z.ZodMiniType;
}

/** Unless it is `anywhere`, the scope is derived from the path. */
export const declareRoute = <Path extends `/${string}`, Schemas extends RouteSchemas>(
  method: Method,
  path: Path,
  schemas: Schemas & { readonly scope?: "anywhere" },
): Schemas & Permission & { readonly method: Method; readonly path: Path } => ({
  method,
  path,
  scope: path.includes("/:c") ? "cluster" : "everywhere",
  ...schemas,
});

export const Nothing = z.object({});

/** For example, `"c" | "id"` for `/v1/clusters/:c/jobs/:id`. */
export type ParamName<Path> = Path extends `${string}/:${infer Rest}`
  ? Rest extends `${infer Name}/${infer Tail}`
    ? Name | ParamName<`/${Tail}`>
    : Rest
  : never;

export type ParamsOf<R extends RouteDeclaration> = Readonly<Record<ParamName<R["path"]>, string>>;
export type QueryOf<R> = R extends { readonly query: infer Schema } ? z.output<Schema> : object;
