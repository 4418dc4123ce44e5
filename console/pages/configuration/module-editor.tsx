import Alert from "@cloudscape-design/components/alert";
import Button from "@cloudscape-design/components/button";
import Container from "@cloudscape-design/components/container";
import ExpandableSection from "@cloudscape-design/components/expandable-section";
import FileInput from "@cloudscape-design/components/file-input";
import Header from "@cloudscape-design/components/header";
import SpaceBetween from "@cloudscape-design/components/space-between";
import Spinner from "@cloudscape-design/components/spinner";
import { useState } from "react";
import type { ModuleSource } from "#model/contract/cluster/drafts.ts";
import { moduleApi } from "#model/contract/routes/module.ts";
import type { ModuleView } from "#model/contract/status/snapshot.ts";
import { creationParameters, mayHaveDisk } from "#model/machine/machine-spec.ts";
import { FilesEditor } from "../../editor/files-editor.tsx";
import { ParameterFields } from "../../editor/parameter-fields.tsx";
import { GatedButton, useDenial } from "../../shell/permissions.tsx";
import { ProblemAlert } from "../../shell/problem-alert.tsx";
import { ReviewDialog } from "./review-dialog.tsx";
import { useModuleDraft } from "./use-module-draft.ts";
import { useSource } from "./use-source.ts";

interface ModuleEditorProps {
  readonly module: ModuleView;
  /** A saved version waits to be applied. */
  readonly onPending: (version: number) => void;
}

/** Edits the newest version. */
export function ModuleEditor(props: ModuleEditorProps) {
  const { id, configuration } = props.module;
  const { value, problem } = useSource(id, configuration.version);
  if (value !== null) return <Editor {...props} source={value} />;
  return problem === null ? <Spinner /> : <ProblemAlert problem={problem} />;
}

function Editor({
  module,
  source,
  onPending,
}: ModuleEditorProps & { readonly source: ModuleSource }) {
  const isAdmin = useDenial()(moduleApi.installDraft) === null;
  const editing = useModuleDraft(module, source);
  const { draft, validation, isEdited } = editing;
  const [isReviewing, setReviewing] = useState(false);
  const { version } = module.configuration;
  const onChange = isAdmin ? editing.edit : null;
  const actions = (
    <SpaceBetween direction="horizontal" size="xs">
      {isAdmin && !isEdited && (
        <FileInput
          accept=".safe,.zip"
          value={[]}
          onChange={(e) => void editing.upload(e.detail.value[0])}
        >
          Upload .safe file
        </FileInput>
      )}
      {isEdited && <Button onClick={editing.discard}>Discard changes</Button>}
      <GatedButton
        requires={moduleApi.installDraft}
        disabled={!isEdited}
        onClick={() => setReviewing(true)}
      >
        Review changes
      </GatedButton>
    </SpaceBetween>
  );
  const hasDisk = module.nodes.some(({ report }) => mayHaveDisk(report?.machine));
  const fixed = new Set<string>(hasDisk ? creationParameters(!draft.values.has("data")) : []);
  const parameters = validation.parameters.filter(({ name }) => !fixed.has(name));
  const origin = "version" in draft.base ? `version ${draft.base.version}` : "the uploaded file";
  return (
    <Container
      header={
        <Header variant="h2" actions={actions}>
          {isEdited ? `Unsaved draft of ${origin}` : `Version ${version}`}
        </Header>
      }
    >
      <SpaceBetween size="m">
        {editing.uploadError !== null && <Alert type="error">{editing.uploadError}</Alert>}
        {editing.isOutdated && (
          <Alert
            type="warning"
            header={`The module changed to version ${version} while you were editing`}
            action={<Button onClick={editing.keepAnyway}>Keep my draft</Button>}
          >
            Saving your draft replaces that change. The review shows the differences.
          </Alert>
        )}
        <FilesEditor
          key={editing.generation}
          draft={draft}
          validation={validation}
          onChange={onChange}
        />
        {validation.parameters.length > 0 && (
          <ExpandableSection defaultExpanded headerText="Parameters">
            <ParameterFields
              draft={draft}
              validation={{ ...validation, parameters }}
              onChange={onChange}
            />
          </ExpandableSection>
        )}
      </SpaceBetween>
      {isReviewing && (
        <ReviewDialog
          moduleId={module.id}
          before={source}
          validation={validation}
          onClose={() => setReviewing(false)}
          onSaved={({ module: saved, pending }) => {
            editing.discard();
            setReviewing(false);
            if (pending) onPending(saved.version);
          }}
        />
      )}
    </Container>
  );
}
