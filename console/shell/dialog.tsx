import Box from "@cloudscape-design/components/box";
import Button from "@cloudscape-design/components/button";
import Modal from "@cloudscape-design/components/modal";
import SpaceBetween from "@cloudscape-design/components/space-between";
import type { ReactNode } from "react";
import { RequestForm } from "./form.tsx";
import type { Request } from "./use-request.ts";

export interface DialogProps {
  readonly title: string;
  readonly button: string;
  readonly request: Pick<Request, "isSending" | "problem">;
  /** Disables the submit button. */
  readonly isIncomplete?: boolean;
  readonly onSend: () => void;
  readonly onClose: () => void;
  readonly children: ReactNode;
}

export function Dialog(props: DialogProps) {
  const { title, button, request, isIncomplete = false, onSend, onClose, children } = props;
  const send = () => {
    if (!isIncomplete && !request.isSending) onSend();
  };
  return (
    <Modal
      visible
      onDismiss={onClose}
      closeAriaLabel="Close"
      header={title}
      footer={
        <Box float="right">
          <SpaceBetween direction="horizontal" size="xs">
            <Button variant="link" onClick={onClose}>
              Cancel
            </Button>
            <Button
              variant="primary"
              disabled={isIncomplete}
              loading={request.isSending}
              loadingText="Sending request"
              onClick={send}
            >
              {button}
            </Button>
          </SpaceBetween>
        </Box>
      }
    >
      <form
        onSubmit={(event) => {
          event.preventDefault();
          send();
        }}
      >
        <RequestForm problem={request.problem}>{children}</RequestForm>
      </form>
    </Modal>
  );
}
