import Box from "@cloudscape-design/components/box";
import ColumnLayout from "@cloudscape-design/components/column-layout";
import FileInput from "@cloudscape-design/components/file-input";
import Input from "@cloudscape-design/components/input";
import Multiselect from "@cloudscape-design/components/multiselect";
import Select from "@cloudscape-design/components/select";
import { useState } from "react";
import { useNavigate } from "react-router";
import { ModuleName } from "#model/contract/common.ts";
import { ROLLOUT_BATCH, ROLLOUT_BATCH_MAX, ROLLOUT_WATCH_MS } from "#model/contract/jobs/jobs.ts";
import { rolloutApi } from "#model/contract/routes/job.ts";
import { Dialog } from "../../shell/dialog.tsx";
import { useRequestProblem } from "../../shell/failure-notice.tsx";
import { Field } from "../../shell/form.tsx";
import { useSession } from "../../shell/session.tsx";
import { startRollout, whyNotArchive } from "./start-rollout.ts";
import { useWholeFleet, whyTooMany } from "./use-whole-fleet.ts";

const MINUTES_MAX = 1440;

const whyNotInRange = (text: string, min: number, max: number): string | null =>
  /^\d+$/.test(text) && Number(text) >= min && Number(text) <= max
    ? null
    : `Enter a whole number from ${min} to ${max}.`;

export function RolloutDialog({ onClose }: { readonly onClose: () => void }) {
  const { api } = useSession();
  const navigate = useNavigate();
  const [file, setFile] = useState<File | null>(null);
  const [module, setModule] = useState("");
  const [canary, setCanary] = useState("");
  const [others, setOthers] = useState<readonly string[]>([]);
  const [batch, setBatch] = useState(`${ROLLOUT_BATCH}`);
  const [minutes, setMinutes] = useState(`${ROLLOUT_WATCH_MS / 60_000}`);
  const [isSending, setIsSending] = useState(false);
  const [problem, setProblem] = useRequestProblem();
  const isName = ModuleName.safeParse(module).success;
  const { rows: fleet, problem: fleetProblem } = useWholeFleet(rolloutApi.start, isName, module);
  const options = (fleet ?? []).map(({ id, health }) => ({
    value: id,
    label: id,
    labelTag: health,
  }));
  const candidates = options.filter(({ value }) => value !== canary);
  const selected = candidates.filter(({ value }) => others.includes(value));
  const selectedCanary = options.find(({ value }) => value === canary) ?? null;
  const errors = {
    file: file && whyNotArchive(file),
    module:
      module !== "" &&
      (!isName || fleet?.length === 0) &&
      "No cluster that you administer has this module.",
    others: whyTooMany(selected.length + 1),
    batch: whyNotInRange(batch, 1, ROLLOUT_BATCH_MAX),
    minutes: whyNotInRange(minutes, 0, MINUTES_MAX),
  };
  const start = async () => {
    if (file === null) return;
    setIsSending(true);
    setProblem(null);
    const response = await startRollout(api, file, {
      module,
      clusters: [canary, ...selected.map(({ value }) => value)],
      batch: Number(batch),
      watchMs: Number(minutes) * 60_000,
    });
    setIsSending(false);
    if (response.ok) void navigate(`/rollouts/${response.value.id}`);
    else setProblem(response.error);
  };
  return (
    <Dialog
      title="Start a rollout"
      button="Start"
      request={{ isSending, problem: problem ?? fleetProblem }}
      isIncomplete={file === null || selectedCanary === null || Object.values(errors).some(Boolean)}
      onSend={() => void start()}
      onClose={onClose}
    >
      <Box variant="p">
        The application restarts in each cluster, with that cluster's parameter values. If its
        health drops, that cluster is rolled back and the rollout stops.
      </Box>
      <Field name="pieces" label="Module file" constraintText={file?.name} error={errors.file}>
        <FileInput
          accept=".safe"
          value={file === null ? [] : [file]}
          onChange={({ detail: { value } }) => {
            setFile(value[0] ?? null);
            if (module === "") setModule(value[0]?.name.replace(/\.safe$/i, "") ?? "");
          }}
        >
          Choose a .safe file
        </FileInput>
      </Field>
      <Field name="module" label="Module name" error={errors.module}>
        <Input value={module} onChange={({ detail }) => setModule(detail.value.trim())} />
      </Field>
      <Field name="clusters.0" label="Canary" description="Updated first, alone.">
        <Select
          filteringType="auto"
          filteringAriaLabel="Find a cluster"
          placeholder="Choose a cluster"
          options={options}
          selectedOption={selectedCanary}
          onChange={({ detail }) => setCanary(detail.selectedOption.value ?? "")}
        />
      </Field>
      <Field name="clusters" label="Other clusters" error={errors.others}>
        <Multiselect
          filteringType="auto"
          filteringAriaLabel="Find clusters"
          placeholder={`${selected.length} of ${candidates.length} selected`}
          enableSelectAll
          hideTokens
          i18nStrings={{ selectAllText: "Select all" }}
          options={candidates}
          selectedOptions={selected}
          onChange={({ detail }) =>
            setOthers(detail.selectedOptions.map(({ value = "" }) => value))
          }
        />
      </Field>
      <ColumnLayout columns={2}>
        <Field name="batch" label="Clusters per wave" error={errors.batch}>
          <Input
            inputMode="numeric"
            value={batch}
            onChange={({ detail }) => setBatch(detail.value)}
          />
        </Field>
        <Field name="watchMs" label="Minutes to watch each cluster" error={errors.minutes}>
          <Input
            inputMode="numeric"
            value={minutes}
            onChange={({ detail }) => setMinutes(detail.value)}
          />
        </Field>
      </ColumnLayout>
    </Dialog>
  );
}
