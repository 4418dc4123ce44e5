import { expect, test } from "vitest";
import { formerPorts, parseListeners } from "./listening-ports.ts";

const line = (local: string, state = "0A"): string =>
  `  12: ${local} 00000000:0000 ${state} 00000000:00000000 00:00000000 00000000 0 0 1\n`;

test("only listeners that clients can reach count, and a connection ends the list", () => {
  const listeners = [
    "00000000:0050",
    "0B004D0A:0016",
    "3500007F:0035",
    "00000000000000000000000000000000:01BB",
    "00000000000000000000000001000000:0019",
    "0000000000000000FFFF00000100007F:1F45",
  ]
    .map((local) => line(local))
    .join("");
  const found = [
    { port: 80, address: null },
    { port: 22, address: "10.77.0.11" },
    { port: 443, address: null },
  ];
  expect(parseListeners(listeners, "tcp")).toEqual({ listeners: found, isComplete: false });
  expect(parseListeners(listeners + line("0B004D0A:9C40", "01"), "tcp")).toEqual({
    listeners: found,
    isComplete: true,
  });
});

test("the virtual IP leads to the former address only at ports that it would not reach otherwise", () => {
  const listeners = [
    { port: 80, address: "10.0.0.11" },
    { port: 53, address: "10.0.0.11" },
    { port: 53, address: "10.0.0.50" },
    { port: 25, address: null },
  ];
  expect(formerPorts([22, 25], listeners, "10.0.0.11", "10.0.0.50")).toEqual([22, 80]);
});
