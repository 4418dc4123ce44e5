/**
 * The shared fast-check setup. `npm test` uses a fixed seed so that failures reproduce; `npm run
 * test:long` draws a new seed and prints it.
 */
import * as fc from "fast-check";
import { shortOrLong } from "./length.ts";

fc.configureGlobal({ seed: shortOrLong(20_261_222, Math.floor(Math.random() * 2 ** 31)) });

export { fc };
