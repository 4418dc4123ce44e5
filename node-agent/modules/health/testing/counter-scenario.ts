/** Needs new network and mount namespaces. Prints the client count for each kind of traffic. */
import { exec, spawn } from "node:child_process";
import { once } from "node:events";
import { createServer } from "node:net";
import { promisify } from "node:util";
import { ALL_ADDRESSES } from "#model/module/port-scope.ts";
import { nftClientCounter } from "../client-counter.ts";

const shell = promisify(exec);
await shell(`set -e; mount -t tmpfs none /run; ip netns add client; ip link set lo up
  ip link add near type veth peer name far netns client
  for host in 1 50; do ip address add 10.9.0.$host/24 dev near; done
  ip address add fd00::50/64 dev near nodad; ip link set near up
  ip -n client address add 10.9.0.2/24 dev far
  ip -n client address add fd00::2/64 dev far nodad; ip -n client link set far up`);
const echo = createServer((socket) =>
  socket
    .on("error", () => undefined)
    .pipe(socket)
    .unref(),
).listen(80);
const greeter = createServer((socket) => socket.end("hello\n")).listen(81);
await Promise.all([once(echo, "listening"), once(greeter, "listening")]);

const counter = nftClientCounter("my-db", [80, 81]);
const REQUEST = "echo request >&3; read -u 3";
const local = (target: string, exchange = REQUEST): string =>
  `bash -c 'exec 3<>/dev/tcp/${target} && { ${exchange}; }'`;
const remote = (target: string, exchange = REQUEST): string =>
  `ip netns exec client ${local(target, exchange)}`;
const filtered = (hook: string, rule: string): string =>
  `nft 'table inet typo { chain one { type filter hook ${hook} priority 0; ${rule}; }; }' &&
  ! timeout 0.3 ${remote("10.9.0.50/80")} && nft delete table inet typo`;

async function count(command: string, addresses: readonly string[] = []): Promise<number | string> {
  const error = await counter.start({ kind: addresses.length > 0 ? "only" : "except", addresses });
  if (error !== null) return error;
  await shell(command);
  const result = await counter.read(true);
  return result.ok ? result.value.newClients : "unknown";
}

/** Describes a connection that is older than the counting, after a request if `rule` is given. */
async function pooled(
  address: string,
  port: number,
  rule?: string,
  counted = address,
): Promise<string> {
  const script = `exec 3<>/dev/tcp/${address}/${port}; echo; while read wait; do echo request >&3; read -t $wait -u 3; sleep 0.3; echo; done`;
  const client = spawn("ip", ["netns", "exec", "client", "bash", "-c", script]);
  await once(client.stdout, "data");
  await counter.start({ kind: "only", addresses: [counted] });
  if (rule !== undefined) {
    await shell(
      `nft 'table inet typo { chain one { type filter hook input priority 0; tcp dport 80 ${rule}; }; }'`,
    );
    client.stdin.write(rule === "accept" ? "20\n" : "0.1\n");
    await once(client.stdout, "data");
  }
  const result = await counter.read(port === 81);
  if (rule !== undefined) await shell("nft delete table inet typo");
  client.stdin.end();
  await once(client, "exit");
  if (!result.ok) return result.error;
  const { listener, connected, exchanges, unanswered } = result.value;
  if (unanswered.length > 0) return `${unanswered} is unanswered`;
  return `${listener}, ${exchanges > 0 ? "busy" : "idle"}: ${[...new Set(connected)]}`;
}

/** Publishes a port of another namespace as port 81. */
async function inContainer(): Promise<string[]> {
  await shell(`set -e; ip netns add box; ip link add host type veth peer name inner netns box
    ip address add 10.8.0.1/24 dev host; ip link set host up; echo 1 >/proc/sys/net/ipv4/ip_forward
    ip -n box address add 10.8.0.2/24 dev inner; ip -n box link set inner up; ip -n box route add default via 10.8.0.1
    nft 'table ip box { chain one { type nat hook prerouting priority -100; tcp dport 81 dnat to 10.8.0.2:9000; }; }'`);
  const script =
    "net.createServer((s) => s.pipe(s)).listen(9000, console.log); process.stdin.on('end', process.exit).resume()";
  const server = spawn("ip", ["netns", "exec", "box", process.execPath, "-e", script]);
  await once(server.stdout, "data");
  const results = [await pooled("10.9.0.50", 81), await pooled("10.9.0.50", 81, "accept")];
  server.stdin.end();
  await shell("nft delete table ip box");
  return results;
}

/** Whether a firewall stops a connection attempt of the other node, with `rule` on the node or in the machine `box`. */
async function probed(place: string, rule: string): Promise<string> {
  const isInside = place !== "";
  const watch = isInside
    ? nftClientCounter("box", [9001], false, "/run/netns/box")
    : nftClientCounter("box", [82]);
  const error = await watch.start(ALL_ADDRESSES, ["10.9.0.2", "fd00::2"]);
  if (error !== null) return error;
  const hook = isInside ? "input" : "forward";
  await shell(`nft 'table ip box { chain one { type nat hook prerouting priority -120; tcp dport 82 dnat to 10.8.0.2:9001; }; }'
    ${place} nft 'table inet typo { chain one { type filter hook ${hook} priority 0; tcp dport 9001 ${rule}; }; }'
    ip netns exec client perl -MIO::Socket::INET -e 'IO::Socket::INET->new(PeerAddr => "10.9.0.50:82", Timeout => 0.3)'
    ${place} nft delete table inet typo; nft delete table ip box`);
  const result = await watch.read(true);
  await watch.stop();
  if (!result.ok) return result.error;
  return `stopped: ${result.value.stopped?.atNode}`;
}

async function probes(): Promise<string[]> {
  const script =
    "net.createServer((s) => s.resume()).listen(9001, console.log); process.stdin.on('end', process.exit).resume()";
  const server = spawn("ip", ["netns", "exec", "box", process.execPath, "-e", script]);
  await once(server.stdout, "data");
  const results = [await probed("", "drop")];
  for (const rule of ["accept", "drop", "reject", "reject with tcp reset"])
    results.push(await probed("ip netns exec box", rule));
  await shell("echo 0 >/proc/sys/net/ipv4/ip_forward");
  results.push(await probed("", "accept"));
  server.stdin.end();
  return results;
}

const counts = {
  container: await inContainer(),
  probes: await probes(),
  idlePool: await pooled("10.9.0.50", 80),
  otherPool: await pooled("10.9.0.1", 80, "accept", "10.9.0.50"),
  busyPool: await pooled("fd00::50", 80, "accept"),
  ipv4: await count(remote("10.9.0.50/80"), ["10.9.0.50"]),
  ipv6: await count(remote("fd00::50/80"), ["fd00::50"]),
  onlyReading: await count(remote("10.9.0.1/81", "read -u 3")),
  otherAddress: await count(remote("10.9.0.1/80"), ["10.9.0.50"]),
  localChecker: await count(local("10.9.0.50/80")),
  healthCheck: await count(remote("10.9.0.50/80", "true")),
  dropped: await count(filtered("input", "tcp dport 80 drop")),
  rejected: await count(filtered("input", "tcp dport 80 reject with tcp reset")),
  lockedOutPool: await pooled("fd00::50", 80, "drop"),
  rejectedPool: await pooled("10.9.0.50", 80, "reject with tcp reset"),
  // After the pools, because its retransmitted SYN-ACK would count as an answer to their client.
  replyDropped: await count(filtered("output", "tcp sport 80 drop")),
  flushed: await count("nft flush ruleset"),
  emptied: await count("nft flush table inet mirrorfarm_clients-my-db"),
};
await counter.stop();
process.stdout.write(JSON.stringify({ ...counts, left: (await shell("nft list tables")).stdout }));
echo.close();
greeter.close();
