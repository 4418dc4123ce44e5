/** Shows each error of a request beside the field that caused it. */
import FormField, { type FormFieldProps } from "@cloudscape-design/components/form-field";
import SpaceBetween from "@cloudscape-design/components/space-between";
import {
  createContext,
  type ReactNode,
  use,
  useCallback,
  useEffect,
  useLayoutEffect,
  useRef,
  useState,
} from "react";
import type { FieldError } from "#model/contract/errors.ts";
import { type ApiProblem, sentence } from "../api/client.ts";
import { ProblemAlert } from "./problem-alert.tsx";

interface FormState {
  readonly errors: readonly FieldError[];
  /** Returns the function that unregisters the field. */
  readonly register: (name: string) => () => void;
}

const NO_ERRORS: readonly FieldError[] = [];
const FormContext = createContext<FormState>({ errors: NO_ERRORS, register: () => () => {} });

const belongsTo = ({ field }: FieldError, name: string): boolean =>
  field === name || field.startsWith(`${name}.`);

interface RequestFormProps {
  readonly problem: ApiProblem | null;
  readonly size?: "m" | "l";
  readonly children: ReactNode;
}

/** Ends with an alert, unless a `Field` among the children shows each of the problem's errors. */
export function RequestForm({ problem, size = "m", children }: RequestFormProps) {
  const [names, setNames] = useState<readonly string[]>([]);
  const register = useCallback((name: string) => {
    setNames((all) => [...all, name]);
    return () => setNames((all) => all.toSpliced(all.indexOf(name), 1));
  }, []);
  const errors = problem?.kind === "refused" ? problem.fields : NO_ERRORS;
  const isShown =
    errors.length > 0 && errors.every((error) => names.some((name) => belongsTo(error, name)));
  return (
    <FormContext value={{ errors, register }}>
      <SpaceBetween size={size}>
        {children}
        {problem !== null && !isShown && <ProblemAlert problem={problem} />}
      </SpaceBetween>
    </FormContext>
  );
}

interface FieldProps extends Omit<FormFieldProps, "errorText"> {
  /** The value's path in the request, such as `settings.url`. It includes the paths below it. */
  readonly name: string;
  /** The result of the console's own check, which takes precedence. */
  readonly error?: string | false | null | undefined;
}

export function Field({ name, error, ...props }: FieldProps) {
  const { errors, register } = use(FormContext);
  useLayoutEffect(() => register(name), [register, name]);
  const refusal = errors.find((candidate) => belongsTo(candidate, name));
  const element = useRef<HTMLDivElement>(null);
  const first = refusal === errors[0] ? refusal : undefined;
  useEffect(() => {
    if (first !== undefined) element.current?.scrollIntoView({ block: "nearest" });
  }, [first]);
  return (
    <div ref={element}>
      <FormField {...props} errorText={error || (refusal && sentence(refusal.message))} />
    </div>
  );
}
