import Alert from "@cloudscape-design/components/alert";
import Button from "@cloudscape-design/components/button";
import { Component, type ReactNode } from "react";

interface Props {
  /** A change renders the children again. */
  readonly path?: string;
  readonly children: ReactNode;
}

/** Without it, React empties the window if a lazily loaded script is missing, as it is after an upgrade. */
export class ErrorBoundary extends Component<Props, { readonly hasFailed: boolean }> {
  override state = { hasFailed: false };

  static getDerivedStateFromError() {
    return { hasFailed: true };
  }

  override componentDidUpdate(previous: Props, before: { readonly hasFailed: boolean }): void {
    if (before.hasFailed && previous.path !== this.props.path) this.setState({ hasFailed: false });
  }

  override render(): ReactNode {
    if (!this.state.hasFailed) return this.props.children;
    return (
      <Alert
        type="error"
        header="This page could not be shown"
        action={<Button onClick={() => window.location.reload()}>Reload</Button>}
      >
        The control plane may be unreachable, or it may have been upgraded.
      </Alert>
    );
  }
}
