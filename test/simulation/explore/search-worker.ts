import { parentPort, workerData } from "node:worker_threads";
import { Search, type SearchResult } from "./search.ts";

export type WorkerMessage =
  { readonly done: SearchResult } | { readonly states: number; readonly expanded: number };

const post = (message: WorkerMessage): void => parentPort?.postMessage(message);
const onProgress = (states: number, expanded: number): void => post({ states, expanded });
post({ done: new Search({ ...workerData, onProgress }).run() });
