import { type ApiFailure, failure, malformedRequest } from "#model/contract/errors.ts";
import { err, ok, type Result } from "#model/shared/result.ts";

const EMPTY = new Uint8Array(0);

/** Fails with `tooLarge` as soon as the body is known to exceed `bytesMax`. */
export async function readBody(
  request: Request,
  bytesMax: number,
): Promise<Result<Uint8Array, ApiFailure>> {
  const tooLarge = failure("tooLarge", `the request body exceeds the limit of ${bytesMax} bytes`);
  const length = request.headers.get("content-length");
  if (Number(length) > bytesMax) return err(tooLarge);
  if (request.method === "GET") return ok(EMPTY);
  try {
    // The HTTP parser enforces a declared length, and a stream would cost more than most handlers.
    const body =
      length === null
        ? await readUpTo(request, bytesMax)
        : Buffer.from(await request.arrayBuffer());
    return body.length > bytesMax ? err(tooLarge) : ok(body);
  } catch {
    return err(malformedRequest("the request body is incomplete"));
  }
}

/** Stops after the chunk that exceeds `bytesMax`. */
async function readUpTo({ body }: Request, bytesMax: number): Promise<Uint8Array> {
  const chunks: Uint8Array[] = [];
  let bytes = 0;
  for await (const chunk of body ?? []) {
    chunks.push(chunk);
    bytes += chunk.byteLength;
    if (bytes > bytesMax) break;
  }
  return Buffer.concat(chunks, bytes);
}
