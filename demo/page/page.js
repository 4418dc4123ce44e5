/** The page polls the supervisor's state and sends it button presses. */
const POLL_MS = 500;
const byId = (id) => document.getElementById(id);
const number = new Intl.NumberFormat(navigator.language);

/** Skips unchanged text, so that selections and screen readers are not disturbed. */
function setText(id, text, className) {
  const element = byId(id);
  if (element.textContent !== text) element.textContent = text;
  if (className !== undefined) element.className = className;
}

/** Renders a box's lines as plain text, unless they are unchanged. */
function fill(id, title, lines) {
  const box = byId(id);
  const key = JSON.stringify([title, lines]);
  if (box.dataset.key === key) return;
  box.dataset.key = key;
  const heading = document.createElement("h2");
  heading.textContent = title;
  const paragraphs = lines.map(([text, className]) => {
    const paragraph = document.createElement("p");
    paragraph.textContent = text;
    paragraph.className = className;
    return paragraph;
  });
  box.replaceChildren(heading, ...paragraphs);
}

function showNode(node) {
  fill(node.name, node.name, [
    [`${node.shape} ${node.word}`, `state ${node.tone}`],
    [node.serves ? "serving clients" : "not serving", node.serves ? "good" : ""],
    [node.replication, ""],
  ]);
}

function showLoad({ load, answer: response, module, address }) {
  byId("counts").hidden = load === null;
  if (load === null) {
    const text = response === null ? "starting" : response.text;
    setText("flow", `${module} at ${address}: ${text}`, response?.isServed ? "good" : "bad");
    setText("unknown", "Writes are not counted for custom modules.");
    return;
  }
  setText("noun", load.noun);
  setText("acknowledged", number.format(load.acknowledged));
  setText("found", load.found === null ? "–" : number.format(load.found));
  byId("removed").hidden = load.removed === 0;
  setText(
    "removed",
    load.removed === 0 ? "" : `${number.format(load.removed)} removed by a restore`,
  );
  byId("lost").hidden = load.lost === 0;
  setText("lost", load.lost === 0 ? "" : `${number.format(load.lost)} lost`);
  setText("flow", `${load.text}, through ${address}`, load.isServed ? "good" : "bad");
  const unknown = `${number.format(load.unknown)} unacknowledged (outcome unknown)`;
  setText("unknown", load.unknown === 0 ? "" : unknown);
}

function show(state) {
  setText("connection", "");
  showLoad(state);
  setText("why", state.why);
  for (const node of state.nodes) showNode(node);
  fill("link", state.link.isCut ? "✕" : "⟷", [
    [state.link.isCut ? "link cut" : "link", state.link.isCut ? "bad" : "good"],
  ]);
  fill("control", "control plane", [
    [
      state.control.isUp ? "● up" : "○ down: the service keeps running",
      `state ${state.control.isUp ? "good" : "warning"}`,
    ],
    [state.control.text, ""],
  ]);
  showCloud(state.cloud);
  showButtons(state.actions);
  showFailover(state.failover);
  byId("console").hidden = state.consoleUrl === null;
  if (state.consoleUrl !== null) byId("console").href = state.consoleUrl;
}

/** The emulated cloud's actual routing, independent of the cluster's view. */
function showCloud(cloud) {
  byId("cloud").hidden = cloud === null;
  if (cloud !== null) fill("cloud", cloud.title, [[cloud.text, cloud.isLed ? "good" : "warning"]]);
}

function showFailover(failover) {
  if (failover === null) return;
  setText("failover", failover.title);
  const table = byId("timeline");
  const key = JSON.stringify(failover);
  if (table.dataset.key === key) return;
  table.dataset.key = key;
  table.hidden = false;
  const cell = (text) => {
    const element = document.createElement("td");
    element.textContent = text;
    return element;
  };
  const rows = failover.marks.map((mark) => {
    const row = document.createElement("tr");
    row.append(cell(mark.at), cell(mark.node), cell(mark.text));
    return row;
  });
  byId("marks").replaceChildren(...rows);
}

/** Buttons are made once and then only changed, so that focus and clicks are never lost. */
function showButtons(actions) {
  const box = byId("buttons");
  for (const action of actions) {
    let button = box.querySelector(`[data-action="${action.id}"]`);
    if (button === null) {
      button = document.createElement("button");
      button.dataset.action = action.id;
      button.addEventListener("click", () => act(button.dataset.action));
      box.append(button);
    }
    if (button.textContent !== action.text) button.textContent = action.text;
    button.disabled = !action.isPossible;
  }
}

async function act(id) {
  byId("said").textContent = "…";
  try {
    const response = await fetch("/actions", {
      method: "POST",
      headers: { "content-type": "application/json" },
      body: JSON.stringify({ id }),
    });
    byId("said").textContent = (await response.json()).text;
  } catch {
    byId("said").textContent = "The playground is unreachable. Check that it is still running.";
  }
}

async function poll() {
  try {
    const response = await fetch("/state");
    if (!response.ok) throw new Error(`HTTP ${response.status}`);
    show(await response.json());
  } catch {
    setText("connection", "The playground is unreachable. Showing the last known status.");
  }
  setTimeout(poll, POLL_MS);
}
void poll();
