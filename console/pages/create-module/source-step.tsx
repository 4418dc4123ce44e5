import Container from "@cloudscape-design/components/container";
import FileInput from "@cloudscape-design/components/file-input";
import FormField from "@cloudscape-design/components/form-field";
import Input from "@cloudscape-design/components/input";
import RadioGroup from "@cloudscape-design/components/radio-group";
import SpaceBetween from "@cloudscape-design/components/space-between";
import Tiles from "@cloudscape-design/components/tiles";
import { moduleApi } from "#model/contract/routes/module.ts";
import { ProblemAlert } from "../../shell/problem-alert.tsx";
import { useUnsupported } from "../../shell/support.tsx";
import { useLoaded } from "../../shell/use-loaded.ts";

export const UPLOAD = ".safe";
const sourcesOf = (whyNoTemplate: string | null) => [
  {
    value: "",
    label: "Use a template",
    disabled: whyNoTemplate !== null,
    description: whyNoTemplate,
  },
  { value: UPLOAD, label: "Upload a .safe file" },
];

export interface SourceChoice {
  readonly name: string;
  /** A template's name, or {@link UPLOAD}. */
  readonly template: string | null;
  readonly file: File | null;
}
interface SourceStepProps {
  readonly choice: SourceChoice;
  readonly nameError: string | null;
  readonly sourceError: string | null;
  readonly onChange: (choice: SourceChoice) => void;
}

export function SourceStep({ choice, nameError, sourceError, onChange }: SourceStepProps) {
  const { value, problem } = useLoaded(moduleApi.listTemplates);
  const whyNoTemplate = useUnsupported("template");
  const isUpload = choice.template === UPLOAD || whyNoTemplate !== null;
  const tiles = (value?.templates ?? []).map(({ name, mode, description, untested }) => ({
    value: name,
    label: name,
    description: `${mode === "mirror" ? "Mirror" : "Farm"}: ${description}.${untested === null ? "" : ` Untested: ${untested}.`}`,
  }));
  return (
    <Container>
      <SpaceBetween size="l">
        <FormField
          label="Module name"
          constraintText="Letters, digits, hyphens and underscores. It cannot be changed."
          errorText={nameError}
        >
          <Input
            value={choice.name}
            placeholder="db"
            onChange={({ detail }) => onChange({ ...choice, name: detail.value.trim() })}
          />
        </FormField>
        <ProblemAlert problem={problem} />
        <FormField
          label="Source"
          description={
            choice.template === "machine"
              ? "Copy a root tarball or directory to the first primary. To move a running system instead, use Protect a server."
              : "Install the application on the nodes first."
          }
        >
          <RadioGroup
            value={isUpload ? UPLOAD : ""}
            items={sourcesOf(whyNoTemplate)}
            onChange={({ detail }) => onChange({ ...choice, template: detail.value || null })}
          />
        </FormField>
        {!isUpload && (
          <FormField
            label="Template"
            description="A mirror runs on one of two nodes and replicates its data. A farm runs on all nodes."
            errorText={sourceError}
            stretch
          >
            <Tiles
              columns={3}
              value={choice.template}
              items={tiles}
              onChange={({ detail }) => onChange({ ...choice, template: detail.value })}
            />
          </FormField>
        )}
        {isUpload && (
          <FormField label="Module file" constraintText={choice.file?.name} errorText={sourceError}>
            <FileInput
              accept=".safe,.zip"
              value={choice.file === null ? [] : [choice.file]}
              onChange={({ detail }) =>
                onChange({ ...choice, template: UPLOAD, file: detail.value[0] ?? null })
              }
            >
              Choose file
            </FileInput>
          </FormField>
        )}
      </SpaceBetween>
    </Container>
  );
}
