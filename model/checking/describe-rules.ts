import type { RuleView } from "../contract/diagnostics/checker-history.ts";
import type { ModuleConfig } from "../module/config.ts";
import type { FailoverExpression, FailoverOperand } from "../module/failover/rule.ts";
import { assertNever } from "../shared/assert.ts";
import { namesIn } from "./evaluate.ts";
import { handleTimeMsOf, type RuleAction, rulesOf } from "./rules.ts";

export const describeRules = (config: ModuleConfig): RuleView[] =>
  rulesOf(config).map(({ label, when, action, isImmediate }) => ({
    name: label,
    condition: conditionText(when),
    action: action.kind,
    effect: effectText(action, config.mode === "mirror"),
    delayMs: isImmediate ? 0 : handleTimeMsOf(config),
    resources: [...namesIn(when)],
  }));

function conditionText(expression: FailoverExpression): string {
  const nested = (term: FailoverExpression): string =>
    "terms" in term ? `(${conditionText(term)})` : conditionText(term);
  switch (expression.kind) {
    case "and":
    case "or":
      return expression.terms.map(nested).join(` ${expression.kind} `);
    case "not":
      return `not (${conditionText(expression.term)})`;
    case "equal":
      return `${operandText(expression.left)} is ${operandText(expression.right)}`;
    case "differ":
      return `${operandText(expression.left)} is not ${operandText(expression.right)}`;
    case "call":
      return `${expression.name}()`;
    default:
      return assertNever(expression);
  }
}

function operandText(operand: FailoverOperand): string {
  if (operand.kind === "state") return operand.state;
  const { scope, class: kind, id } = operand.resource;
  const quantified = `${id === "?" ? "any" : "every"} ${kind} resource`;
  const name = id === "?" || id === "*" ? quantified : `${kind}.${id}`;
  return scope === "remote" ? `${name} on the peer` : name;
}

function effectText(action: RuleAction, isMirror: boolean): string {
  const handover = isMirror ? "; an up-to-date secondary takes over" : "";
  switch (action.kind) {
    case "restart":
      return "restart the application on this node";
    case "stopstart":
      return `stop and start the module on this node${handover}`;
    case "stop":
      return `stop the module on this node${handover}`;
    case "wait":
      return `put this node in WAIT while the condition holds${handover}`;
    case "swap":
      return "switch over to the secondary";
    case "assign":
      return `set ${action.resource.class}.${action.resource.id} to ${action.state}`;
    case "handler":
      return `run ${action.executable}`;
    case "noaction":
      return "log only";
    default:
      return assertNever(action);
  }
}
