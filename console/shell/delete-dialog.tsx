import Alert from "@cloudscape-design/components/alert";
import FormField from "@cloudscape-design/components/form-field";
import Input from "@cloudscape-design/components/input";
import { type ReactNode, useState } from "react";
import type { RouteInput } from "#model/contract/routes/request.ts";
import type { JsonRoute } from "#model/contract/routes/route.ts";
import { CommandLine } from "./command-line.tsx";
import { Dialog } from "./dialog.tsx";
import { useSession } from "./session.tsx";
import { useRequest } from "./use-request.ts";

interface DeleteDialogProps<R extends JsonRoute> {
  readonly verb: string;
  readonly name: string;
  readonly consequence: string;
  readonly children?: ReactNode;
  readonly route: R;
  readonly input: RouteInput<R>;
  readonly command: string;
  /** Runs after the confirmation, before the request. */
  readonly prepare?: () => Promise<void>;
  readonly onDeleted: () => void;
  readonly onClose: () => void;
}

/** Sends DELETE once the user has typed the name. */
export function DeleteDialog<R extends JsonRoute>(props: DeleteDialogProps<R>) {
  const { verb, name, consequence, route, input, command, onDeleted, onClose } = props;
  const request = useRequest(useSession().api);
  const [typed, setTyped] = useState("");
  const [isPreparing, setPreparing] = useState(false);
  const send = async () => {
    setPreparing(true);
    await props.prepare?.();
    setPreparing(false);
    if ((await request.send(route, input)) !== null) onDeleted();
  };
  return (
    <Dialog
      title={`${verb} ${name}`}
      button={verb}
      request={{ ...request, isSending: isPreparing || request.isSending }}
      isIncomplete={typed !== name}
      onSend={() => void send()}
      onClose={onClose}
    >
      <Alert type="warning">{consequence}</Alert>
      {props.children}
      <FormField label={`Type ${name} to confirm`}>
        <Input
          value={typed}
          autoComplete={false}
          spellcheck={false}
          onChange={({ detail }) => setTyped(detail.value)}
        />
      </FormField>
      <CommandLine line={command} />
    </Dialog>
  );
}
