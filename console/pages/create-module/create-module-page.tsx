import Alert from "@cloudscape-design/components/alert";
import Container from "@cloudscape-design/components/container";
import ContentLayout from "@cloudscape-design/components/content-layout";
import Header from "@cloudscape-design/components/header";
import SpaceBetween from "@cloudscape-design/components/space-between";
import Spinner from "@cloudscape-design/components/spinner";
import Wizard, { type WizardProps } from "@cloudscape-design/components/wizard";
import { moduleApi } from "#model/contract/routes/module.ts";
import type { ClusterState } from "../../api/cluster-state.ts";
import { FilesEditor } from "../../editor/files-editor.tsx";
import { useCluster } from "../../shell/cluster-context.tsx";
import { gatedPage } from "../../shell/permissions.tsx";
import { usePage } from "../../shell/use-page.ts";
import { ReviewStep } from "./review-step.tsx";
import { SettingsStep } from "./settings-step.tsx";
import { SourceStep } from "./source-step.tsx";
import { useWizard } from "./use-wizard.ts";

const LABELS: WizardProps.I18nStrings = {
  stepNumberLabel: (number) => `Step ${number}`,
  collapsedStepsLabel: (number, count) => `Step ${number} of ${count}`,
  navigationAriaLabel: "Steps",
  cancelButton: "Cancel",
  previousButton: "Previous",
  nextButton: "Next",
  optional: "optional",
  nextButtonLoadingAnnouncement: "Validating",
  submitButtonLoadingAnnouncement: "Creating",
};

export const CreateModulePage = gatedPage("Create module", moduleApi.installDraft, CreateModule);

function CreateModule() {
  const { clusterId, state } = useCluster();
  usePage(`Create module · ${clusterId}`);
  if (state !== null) return <ModuleWizard key={state.clusterId} state={state} />;
  return (
    <ContentLayout header={<Header variant="h1">Create module</Header>}>
      <Spinner />
    </ContentLayout>
  );
}

function ModuleWizard({ state }: { readonly state: ClusterState }) {
  const wizard = useWizard(state);
  const { draft, setDraft, validation } = wizard;
  if (wizard.isRestoring) return <Spinner />;
  const leftOut = [
    ...wizard.leftOut.values.map((name) => `the parameter ${name}`),
    ...wizard.leftOut.files.map((path) => `your changes to ${path}`),
  ];
  return (
    <SpaceBetween size="m">
      {leftOut.length > 0 && (
        <Alert type="warning" header="The draft was restored without its secrets">
          <span className="any-text">Enter again: {leftOut.join(", ")}.</span>
        </Alert>
      )}
      <Wizard
        i18nStrings={LABELS}
        submitButtonText="Create module"
        activeStepIndex={wizard.step}
        isLoadingNextStep={wizard.isBusy}
        onNavigate={({ detail }) => void wizard.go(detail.requestedStepIndex)}
        onSubmit={() => void wizard.create()}
        onCancel={wizard.cancel}
        steps={[
          { title: "Choose the application", content: <SourceStep {...wizard.source} /> },
          { title: "Set nodes and parameters", content: <SettingsStep wizard={wizard} /> },
          {
            title: "Edit files",
            description: "Templates work without changes.",
            isOptional: true,
            content: draft !== null && (
              <Container>
                <FilesEditor draft={draft} validation={validation} onChange={setDraft} />
              </Container>
            ),
          },
          { title: "Review and create", content: <ReviewStep wizard={wizard} /> },
        ]}
      />
    </SpaceBetween>
  );
}
