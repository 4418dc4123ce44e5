import { useEffect, useRef, useState } from "react";
import { useNavigate } from "react-router";
import type { DraftValidation } from "#model/contract/cluster/drafts.ts";
import { moduleApi } from "#model/contract/routes/module.ts";
import type { ClusterState } from "../../api/cluster-state.ts";
import { useValidation } from "../../editor/use-validation.ts";
import { modulePage } from "../../shell/paths.ts";
import { useSession } from "../../shell/session.tsx";
import { useRequest } from "../../shell/use-request.ts";
import { readDraft, type StoredDraft, stillMissing } from "./stored-draft.ts";
import { useDraftStorage } from "./use-draft-storage.ts";
import { useWizardSource } from "./use-wizard-source.ts";

const SETTINGS_STEP = 1;

/** What was left out must be entered again before the review. */
function firstStep(stored: StoredDraft | null): number {
  if (stored?.opened == null) return 0;
  const isComplete = Object.values(stored.opened.edits.leftOut).flat().length === 0;
  return isComplete ? stored.step : Math.min(stored.step, SETTINGS_STEP);
}

export function useWizard(state: ClusterState) {
  const navigate = useNavigate();
  const { api, me } = useSession();
  const request = useRequest(api);
  const key = `mirrorfarm.wizard.${me.id}.${state.clusterId}`;
  const [stored] = useState(() => readDraft(key));
  const source = useWizardSource(state, stored);
  const { draft, setDraft, isRestoring } = source;
  const { name, template } = source.step.choice;
  const [nodes, setNodes] = useState(() =>
    state.nodes.map(({ id }) => id).filter((id) => !stored?.opened || stored.nodes.includes(id)),
  );
  const [chosenStep, setStep] = useState(() => firstStep(stored));
  const step = draft === null ? 0 : chosenStep;
  const [target, setTarget] = useState<number | null>(null);
  const [isRefused, setRefused] = useState(false);
  const [isCreated, setCreated] = useState(false);
  const validation = useValidation(name, draft, step === 0 ? null : { nodes, seenVersion: 0 });
  const { result, failure } = validation;
  const leftOut = draft === null ? source.leftOut : stillMissing(draft, source.leftOut);
  const form = { name, template, nodes, step };
  const discard = useDraftStorage(key, stored, {
    form,
    draft,
    title: source.title,
    leftOut,
    validation,
  });
  // Moving forward waits for the validation of what was just typed.
  const refused = useRef<DraftValidation | null>(null);
  useEffect(() => {
    if (target === null || step === 0 || (result === null && failure === null)) return;
    const errors = result?.problems.filter(({ severity }) => severity === "error");
    // An error in a file is corrected in the next step. If it also marks a field, the first Next stays.
    const canAdvance =
      errors?.every(
        ({ location, parameter }) =>
          step === SETTINGS_STEP && location && (!parameter || refused.current === result),
      ) ?? false;
    refused.current = result;
    setRefused(!canAdvance);
    if (canAdvance) setStep(result?.valid ? target : step + 1);
    setTarget(null);
  }, [target, step, result, failure]);
  const isInstalled = isCreated && state.modules.some(({ id }) => id === name);
  useEffect(() => {
    if (isInstalled) void navigate(modulePage(state.clusterId, name));
  }, [isInstalled, navigate, state.clusterId, name]);
  const go = async (next: number) => {
    setRefused(false);
    setTarget(next > step ? next : null);
    if (next < step) return setStep(next);
    if (step > 0) return;
    setStep(0);
    const isOpen = await source.open();
    setTarget(null);
    if (isOpen) setStep(SETTINGS_STEP);
  };
  const create = async () => {
    if (validation.request === null) return;
    const input = { c: state.clusterId, m: name, body: validation.request };
    if ((await request.send(moduleApi.installDraft, input)) === null) return;
    discard();
    setCreated(true);
  };
  const cancel = () => {
    discard();
    void navigate(`/c/${state.clusterId}`);
  };
  return {
    source: source.step,
    draft,
    setDraft,
    nodes,
    setNodes,
    validation,
    step,
    leftOut,
    isRestoring,
    isRefused,
    isBusy: target !== null || request.isSending || isCreated,
    problem: request.problem,
    go,
    create,
    cancel,
  };
}

export type WizardState = ReturnType<typeof useWizard>;
