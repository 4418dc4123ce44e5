/**
 * Inspections and surveys of Debian 12's packages, recorded on two nodes that had all of them
 * installed, with different ids. Only the main packages are kept. In `mail`, Dovecot is stopped.
 */
import * as z from "zod/mini";
import { Inspection, Survey } from "../../../contract/protect/inspection.ts";
import bind from "./fixtures/bind.json" with { type: "json" };
import compose from "./fixtures/compose.json" with { type: "json" };
import mail from "./fixtures/mail.json" with { type: "json" };
import mosquitto from "./fixtures/mosquitto.json" with { type: "json" };
import openldap from "./fixtures/openldap.json" with { type: "json" };
import openvpn from "./fixtures/openvpn.json" with { type: "json" };
import postgresql from "./fixtures/postgresql.json" with { type: "json" };
import prometheus from "./fixtures/prometheus.json" with { type: "json" };
import rabbitmq from "./fixtures/rabbitmq.json" with { type: "json" };
import sftp from "./fixtures/sftp.json" with { type: "json" };
import smbd from "./fixtures/smbd.json" with { type: "json" };

const RECORDINGS = {
  bind,
  compose,
  mail,
  mosquitto,
  openldap,
  openvpn,
  postgresql,
  prometheus,
  rabbitmq,
  sftp,
  smbd,
};
const Recording = z.object({
  units: z.array(z.string()),
  inspection: Inspection,
  primary: Survey,
  standby: Survey,
});
export type Recording = z.infer<typeof Recording>;
export type RecordingName = keyof typeof RECORDINGS;

/** A copy that the test may change. The standby lacks nothing, and cannot install packages. */
export function recording(name: RecordingName): Recording {
  const recorded = Recording.parse(RECORDINGS[name]);
  recorded.inspection.needs = { packages: [], paths: [], jobCount: 0 };
  recorded.standby.lacking = { packages: null, paths: [] };
  return recorded;
}
