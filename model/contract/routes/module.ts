import * as z from "zod/mini";
import {
  ARCHIVE_BYTES_MAX,
  ArchiveQuery,
  ModuleUploadAnswer,
  ModuleUploadQuery,
  PIECE_BYTES_MAX,
  PieceAnswer,
} from "../cluster/configuration.ts";
import {
  DraftValidation,
  InstalledDraft,
  ModuleDraft,
  ModuleSource,
  ModuleTemplates,
  SOURCE_BYTES_MAX,
  StoredVersions,
} from "../cluster/drafts.ts";
import { VersionChangePreview, VersionChangeQuery } from "../cluster/versions.ts";
import { Preflight } from "../diagnostics/preflight.ts";
import { PageQuery, paged } from "../paging.ts";
import { PathChange } from "../protect/added-paths.ts";
import { ModuleView } from "../status/snapshot.ts";
import { declareRoute, Nothing } from "./route.ts";

const RemoveQuery = z.object({
  forgetRecord: z.optional(z.enum(["true", "false"])),
  /** Unless it is false, a machine's last primary gets a unit that boots it. */
  leaveUnit: z.optional(z.enum(["true", "false"])),
});

const DOWNLOADS = {
  role: "viewer",
  query: z.extend(ArchiveQuery, { version: z.optional(z.coerce.number()) }),
  response: "application/zip",
} as const;

export const moduleApi = {
  get: declareRoute("GET", "/v1/clusters/:c/modules/:m", { role: "viewer", response: ModuleView }),
  remove: declareRoute("DELETE", "/v1/clusters/:c/modules/:m", {
    role: "admin",
    query: RemoveQuery,
    response: Nothing,
  }),
  preflight: declareRoute("GET", "/v1/clusters/:c/modules/:m/preflight", {
    role: "viewer",
    response: Preflight,
  }),
  uploadPiece: declareRoute("POST", "/v1/clusters/:c/pieces", {
    role: "admin",
    body: ["application/octet-stream"],
    bodyBytesMax: PIECE_BYTES_MAX,
    response: PieceAnswer,
  }),
  upload: declareRoute("PUT", "/v1/clusters/:c/modules/:m/configuration", {
    role: "admin",
    query: ModuleUploadQuery,
    body: ["application/zip", "application/octet-stream"],
    bodyBytesMax: ARCHIVE_BYTES_MAX,
    response: ModuleUploadAnswer,
  }),
  download: declareRoute("GET", "/v1/clusters/:c/modules/:m/configuration", DOWNLOADS),
  /** Only the CLI of 0.6.0 calls it. */
  downloadActive: declareRoute("GET", "/v1/clusters/:c/modules/:m/archive", DOWNLOADS),
  listVersions: declareRoute("GET", "/v1/clusters/:c/modules/:m/versions", {
    role: "viewer",
    query: PageQuery,
    response: paged(StoredVersions),
  }),
  previewVersionChange: declareRoute("GET", "/v1/clusters/:c/modules/:m/version-change", {
    role: "viewer",
    query: VersionChangeQuery,
    response: VersionChangePreview,
  }),
  listTemplates: declareRoute("GET", "/v1/templates", {
    role: "viewer",
    scope: "anywhere",
    query: PageQuery,
    response: paged(ModuleTemplates),
  }),
  source: declareRoute("GET", "/v1/clusters/:c/modules/:m/source", {
    role: "viewer",
    query: z.object({ version: z.optional(z.coerce.number()) }),
    response: ModuleSource,
  }),
  validateDraft: declareRoute("POST", "/v1/clusters/:c/modules/:m/validation", {
    role: "admin",
    body: ModuleDraft,
    bodyBytesMax: 2 * SOURCE_BYTES_MAX,
    response: DraftValidation,
    isResumable: true,
  }),
  changePaths: declareRoute("POST", "/v1/clusters/:c/modules/:m/paths", {
    role: "admin",
    body: PathChange,
    response: InstalledDraft,
    isResumable: true,
  }),
  installDraft: declareRoute("POST", "/v1/clusters/:c/modules/:m/versions", {
    role: "admin",
    body: ModuleDraft,
    bodyBytesMax: 2 * SOURCE_BYTES_MAX,
    response: InstalledDraft,
    isResumable: true,
    status: 201,
  }),
};
