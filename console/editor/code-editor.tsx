import { setDiagnostics } from "@codemirror/lint";
import { EditorView } from "@codemirror/view";
import { useEffect, useEffectEvent, useRef, useState } from "react";
import type { DraftProblem } from "#model/contract/cluster/drafts.ts";
import { editorState, rangeAt } from "./editor-state.ts";

interface CodeEditorProps {
  readonly path: string;
  /** Read when the editor opens; a new `key` loads other text. */
  readonly initialText: string;
  readonly problems: readonly DraftProblem[];
  /** The cursor moves to this location whenever this object changes. */
  readonly target: DraftProblem["location"];
  /** Null: read-only. */
  readonly onChange: ((text: string) => void) | null;
}

export function CodeEditor({ path, initialText, problems, target, onChange }: CodeEditorProps) {
  const host = useRef<HTMLDivElement>(null);
  const [view, setView] = useState<EditorView | null>(null);
  const changed = useEffectEvent((text: string) => onChange?.(text));
  const createState = useEffectEvent(() => editorState(path, initialText, onChange && changed));
  useEffect(() => {
    if (host.current === null) return;
    // In a shadow root CodeMirror adopts a style sheet. Elsewhere it adds a <style>, which the CSP forbids.
    const root = host.current.shadowRoot ?? host.current.attachShadow({ mode: "open" });
    const created = new EditorView({ state: createState(), parent: root, root });
    setView(created);
    return () => created.destroy();
  }, []);
  useEffect(() => {
    if (view === null) return;
    const marks = problems.flatMap(({ location, severity, message }) =>
      location?.file === path
        ? [{ ...rangeAt(view.state.doc, location.line, location.column), severity, message }]
        : [],
    );
    view.dispatch(setDiagnostics(view.state, marks));
  }, [view, problems, path]);
  useEffect(() => {
    if (view === null || target?.file !== path) return;
    const { from, to } = rangeAt(view.state.doc, target.line, target.column);
    view.dispatch({
      selection: { anchor: from, head: to },
      effects: EditorView.scrollIntoView(from, { y: "center" }),
    });
    view.focus();
  }, [view, target, path]);
  return <div ref={host} />;
}
