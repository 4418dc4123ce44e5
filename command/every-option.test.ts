/**
 * Runs every option of every command and checks its effect on the requests or the output. A recorder
 * in front of a real control plane stands in for the nodes, the identity provider and the cloud.
 */

import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import { join } from "node:path";
import { buffer } from "node:stream/consumers";
import { stripVTControlCharacters } from "node:util";
import type { Command } from "commander";
import { afterAll, beforeAll, expect, test } from "vitest";
import { templateMark } from "#model/module-file/templates.ts";
import { writeModuleArchive } from "#model/module-file/write-module-archive.ts";
import { listenOnLoopback } from "#model/testing/loopback.ts";
import { SHOP_PLAN } from "#model/testing/protection-plan.ts";
import { unwrap } from "#model/testing/unwrap.ts";
import { HAS_HISTORY, releasedTemplates } from "../functions/testing/released-templates.ts";
import { serverForFile } from "../functions/testing/server-for-file.ts";
import { TestNode } from "../functions/testing/test-node.ts";
import { report } from "../functions/testing/test-report.ts";
import { call } from "../functions/testing/test-server.ts";
import { buildProgram, run } from "./command-tree.ts";
import { EXIT } from "./shared/exit.ts";
import type { RunPorts } from "./shared/session.ts";
import { writeModuleFile } from "./testing/module-file.ts";
import { THIS_RELEASE } from "./testing/this-release.ts";

/** A command line, its exit status, and text expected in its requests or output. */
type Case = readonly [line: string, status: number, ...expected: (string | RegExp)[]];

const CONFIRMED = "--yes --confirm shop";
const SECRETS = "--key-file $FOLDER/values --credentials $FOLDER/credentials";
const TIMED_OUT = "still running after 0 s";
const UUID = "11111111-2222-3333-4444-555555555555";

/** The recorder's operations never end, so only these two options let such a command return. */
const operation = (line: string, ...expected: string[]): Case[] => [
  [`${line} --no-wait`, 0, ...expected],
  [`${line} --timeout 0s`, 6, TIMED_OUT],
];

/** In order: later cases use what earlier ones create. */
const CASES: readonly Case[] = [
  ["module install $FILE --name shop --nodes node1,node2", 0, '"nodes":["node1","node2"]'],
  ["module install $FILE --name shop --discard node2", 2, "needs --data-from"],
  ["module install $FILE --name shop --data-from node1 --discard node1", 2, "use node2"],
  ["module install $FILE --name shop --dry-run", 0, '"dryRun":true'],
  ["module install $FILE --name shop --base 1 --drop-path /a", 0, '"dropPaths":["/a"]'],
  ["module create web --template nginx --base 1 --drop-path /a", 8, "has been uninstalled"],
  [
    "module set shop --nodes node1,node2 --base 1 --drop-path /a --dry-run",
    0,
    '"base":{"version":1}',
  ],
  ["module set shop --values $FOLDER/values --restart --timeout 0s", 1, "has no parameters"],
  [
    "module install $FILE --name shop --start --data-from node1 --timeout 0s",
    8,
    "node2 has not joined",
  ],
  ["module create web --template nginx --values $FOLDER/values --output $FOLDER/web", 0, "wrote"],
  [
    "module create web --template nginx --set ports=81 --nodes node1,node2 --dry-run",
    0,
    '"nodes":["node1","node2"]',
    '"dryRun":true',
  ],
  ...["validate", "install", "package", "diff shop"].map(
    (command): Case => [
      `module ${command} $FOLDER/web --values $FOLDER/values --set network=%ports%!`,
      1,
      '"8080!"',
    ],
  ),
  ["module package $FOLDER/web --output $FOLDER/web.safe", 0, "/web.safe"],
  ["export --output $FOLDER/fleet.yaml --modules $FOLDER/saved", 0, "wrote 1 cluster"],
  ["apply $FOLDER/fleet.yaml --dry-run", 0, "no differences"],
  ["apply $FOLDER/timings.yaml --yes", 0, '"groupWindowMs":31000'],
  ["apply $FOLDER/fleet.yaml --overwrite --rollout --drop-path /a", 0, "no differences"],
  ["apply --schema", 0, "Mirrorfarm fleet file"],
  ["module show shop --from 9", 3, "no version 9"],
  ["module export shop --from 1 --output $FOLDER/shop", 0, "version=1", "wrote"],
  ["module diff shop $FOLDER/web --from 1 --exit-code", 10, "version=1", '+ports="8080"'],
  // cloud/create-cluster.test.ts checks the projects that these options write.
  [
    "cluster create eu --cloud gcp --template mariadb --region us-east1 --account shop-project --network 10.1.0.0/24 --vm-size e2-medium --disk-size 64 --image ubuntu --nodes 2 --clients 1.2.3 --backup --write-only $FOLDER/eu",
    2,
    'invalid --clients "1.2.3"',
  ],
  [
    "cluster create eu --cloud azure --ssh-key $FILE --directory $FOLDER --timeout 0s --yes",
    8,
    "is not empty",
  ],
  [
    "cluster create eu --cloud aws --module $FOLDER/absent.safe --install $FILE --set a=1 --values /dev/null --subnets a --routed-address 1 --vm-size a --disk-size 1 --image b --nodes 3 --no-checks --write-only $FOLDER/eu",
    3,
    "absent.safe",
  ],
  ["cluster register - --directory $FOLDER --timeout 0s", 2, "no registration"],
  // cloud/operate/ and the cloud journeys check the effects of these options.
  ...[
    "update prod --vm-size a --disk-size 1 --image b --nodes 3 --clients none --no-checks --replace all --delete-data --dry-run --yes --timeout 0s",
    "stop prod --yes --confirm prod --timeout 0s",
    "start prod --timeout 0s",
    "destroy prod --yes --confirm prod --delete-data --delete-backups",
  ].map((line): Case => [`cluster ${line} --directory $FOLDER/none`, 3, "no project in"]),
  [
    "cluster restore-project prod --yes --confirm prod --directory $FOLDER/none",
    3,
    "no project is stored",
  ],
  ["--json status", 0, '"modules":['],
  ["status --json", 0, '"modules":['],
  ["module --cluster other wait shop --state PRIM", 3, "/v1/clusters/other/"],
  ["status --local --state $FOLDER", 0, "GET /v1/status", "PRIM"],
  ["status shop --verbose", 0, /^shop +node1/m],
  ["status shpo", 3, 'did you mean "shop"'],
  ["status shop --all", 2, "take no module"],
  ["module ls", 0, /shop +mirror +\w+ +node1,node2 +\d/],
  ["module ls --quiet", 0, /> shop\n$/],
  ["node ls", 0, /node1 +reporting .* shop/, /node2 +not joined/],
  ["node ls --quiet", 0, "> node1\n> node2\n"],
  ["whoami", 0, /: admin/],
  ["doctor --verbose", 20, /^green /m],
  ["status --watch", 130, "shop"],
  ["status --exit-code", 10, "shop"],
  ["doctor", 20, /^green /m],
  ["doctor --quiet", 20, "red ", /^(?!.*\ngreen )/s],
  ["events --utc --since 1h", 0, "Z U "],
  ["events --since yesterday", 2, 'invalid --since "yesterday"'],
  ["events --follow", 130, "configured"],
  [
    "events --module shop --node node1 --severity CE --limit 3",
    0,
    "limit=3&module=shop&node=node1&severity=CE",
  ],
  ["module wait shop --state prim --node node1 --timeout 0s", 0, "> shop: "],
  ["module wait shop --state PRIM --node node2 --timeout 0s", 6, "> shop is"],
  ["--state $FOLDER module wait shop --state=PRIM --state $FOLDER", 0, "> shop: "],
  ["module wait shop --health Unprotected --timeout 0s", 0, "> shop: "],
  ["module wait shop --state PRIMARY", 2, "Use one of STOP"],
  ["module wait shop --health Fine", 2, "Protected"],
  ["module wait shop --state PRIM --node node9", 3, 'no node "node9"'],
  ...operation(
    "module start shop --node node2 --data-from node1",
    '"node":"node2"',
    '"dataFrom":"node1"',
  ),
  ...operation("module start shop --discard node2", '"aside":{"discard":"node2"}'),
  ...operation("module start shop --keep-version", '"keepsVersion":true'),
  ...operation("module stop shop --node node2", '"node":"node2"'),
  ...operation(
    "module restart shop --node node2 --data-from node1",
    '"node":"node2"',
    '"dataFrom":"node1"',
  ),
  ["module restart shop --dry-run", 0, "> preview"],
  ...operation("module rollback shop --to 7 --data-from node1", "to=7", '"dataFrom":"node1"'),
  ["module rollback shop --dry-run", 0, "> preview"],
  ["module path add shop /srv/more --data-from node9 --timeout 0s", 2, "use node1 or node2"],
  ["module path remove shop srv --yes --timeout 0s", 2, "must begin with /"],
  ["module path ignore shop srv --no-restart --timeout 0s", 2, "must begin with /"],
  ...operation("module drain shop --node node2", '"node":"node2"'),
  ...operation(
    "module switch shop --to node2 --confirm shop",
    '"node":"node2"',
    '"confirm":"shop"',
  ),
  ...operation(
    `module force-primary shop --to node2 --reason fire ${CONFIRMED}`,
    '"node":"node2"',
    '"reason":"fire"',
  ),
  [
    `--local --state $FOLDER module force-primary shop --to node1 --without-witness ${CONFIRMED}`,
    0,
    '"withoutWitness":true',
  ],
  ...operation(
    "module maintenance on shop --for 2m --reason disk",
    '"forMs":120000',
    '"reason":"disk"',
  ),
  ...operation("module maintenance off shop --reason --json", '"reason":"--json"'),
  ...operation(
    `replication resync shop --full --node node2 ${CONFIRMED}`,
    '"full-resync","node":"node2"',
  ),
  ...operation("replication verify shop --cancel", '"verify-cancel"'),
  ["replication verify shop --no-wait --wait --timeout 0s", 6, TIMED_OUT],
  ...operation(
    "replication repair shop /srv/a /srv/b --from node2",
    '"dataFrom":"node2"',
    '"paths":["/srv/a","/srv/b"]',
  ),
  ["replication mode shop fast --no-restart --timeout 0s", 2, "write, fsync, disk"],
  ["replication repair shop a --from node2", 2, "absolute paths"],
  ...operation("replication hold shop --node node2 --for 2m", '"node":"node2"', '"forMs":120000'),
  ["node set-ids db --uid 900 --gid 900 --yes --confirm db --state $FOLDER", 3, "has not joined"],
  ["node set-ids db --uid 0", 2, "Expected a number"],
  ["node set-ids db", 2, "give --uid"],
  ["checker ls shop", 0, "CHECKER"],
  [
    "checker disable shop tcp.web --node node2 --for 2m --timeout 0s",
    6,
    '"checker":"tcp.web","node":"node2","forMs":120000',
  ],
  [
    "checker enable shop tcp.web --node node2 --timeout 0s",
    6,
    '"checker":"tcp.web","node":"node2"',
  ],
  ["replication aside ls shop --node node2", 0, "> node2: "],
  [
    "replication aside restore shop --node node2 --set ab --to /srv/x --timeout 0s",
    6,
    '"node":"node2","aside":{"set":"ab","to":"/srv/x"}',
  ],
  [
    `replication aside purge shop --node node2 --set ab ${CONFIRMED} --timeout 0s`,
    6,
    '"node":"node2","aside":{"set":"ab"}',
  ],
  [
    "logs shop --node node1 --since 5m --severity ce --limit 3",
    0,
    "severity=CE&module=shop&node=node1&withinMs=300000&limit=3",
  ],
  ["logs shop --unit nginx", 7, "journal=only", "unit=nginx"],
  ["logs shop --journal", 7, "journal=only"],
  ["logs shop --no-journal", 7, /^(?!.*journal=).*module=shop/s],
  ["logs --follow", 130, "node2 did not answer"],
  ["replication history shop --since 2h", 7, "rangeMs=7200000"],
  ["status --all", 0, "/v1/fleet", "1 cluster: "],
  ["status --risk backup --agent-version 0.0.0", 0, "risk=backup&version=0.0.0", "1 cluster: "],
  [
    "availability --all --report $FOLDER --month 2020-01",
    3,
    "skipped prod: not measured in 2020-01",
  ],
  ...[
    "drill shop",
    "node drain node1",
    "node undrain node1",
    "module move shop --from node1 --to node3",
  ].flatMap((line): Case[] => [
    ...operation(line),
    [`${line} --dry-run --no-wait`, 0, '"dryRun":true'],
  ]),
  ["module move shop --from node1 --to node3 --no-wait", 0, '"from":"node1","to":"node3"'],
  ["drill shop --no-verify --no-wait", 0, '"verify":false'],
  ["drill shop --report $FOLDER/none/drill.md", 1, "cannot write"],
  ["job drill_1 --report $FOLDER/none/drill.md", 1, "cannot write"],
  ["job drill_1 --wait", 130, "the job continues"],
  ...operation(
    "rollout start $FILE --name shop --clusters prod --batch 2 --watch 1s --dry-run",
    '"batch":2,"watchMs":1000,"dryRun":true',
  ),
  ["rollout start $FILE --name shop --all --canary prod --no-wait", 0, "/v1/fleet?module=shop"],
  ...operation(
    "patch --clusters prod --batch 2 --reboot never --dry-run",
    '"batch":2,"reboot":"never","dryRun":true',
  ),
  ["patch --all --canary prod --no-wait", 0, "/v1/fleet?", "POST /v1/patches"],
  ["patch --cancel patch_1", 3, "patch patch_1 not found"],
  ["patch --only nodes --no-wait", 0, '"only":"nodes"'],
  [
    "patch --machine shop --package a --package b=2 --script $FOLDER/values --no-rehearsal --no-wait",
    0,
    '"module":"shop","packages":["a","b=2"],"script":"',
    '"rehearse":false',
  ],
  ["patch --package a", 2, "need --machine"],
  [
    "module grow shop 1G --alone --dry-run --no-wait --timeout 1s",
    4,
    '"sizeBytes":1073741824,"isAlone":true,"dryRun":true',
    "shop is not a machine",
  ],
  ["patch --now --no-wait", 0, '"ignoreWindows":true'],
  ...operation(
    "upgrade --clusters prod --batch 2 --no-rehearsal --dry-run --now",
    '"batch":2,"rehearse":false,"dryRun":true,"ignoreWindows":true',
  ),
  ["upgrade --all --canary prod --no-wait", 0, "/v1/fleet?", "POST /v1/upgrades"],
  ["upgrade --cancel upgrade_1", 3, "upgrade upgrade_1 not found"],
  [
    "rollout start --name shop --clusters prod --set port=81 --now --no-wait",
    0,
    '"values":{"port":"81"}',
    '"ignoreWindows":true',
  ],
  ["rollout start --name shop --clusters prod --pending --no-wait", 0, '"pending":true'],
  ["job list", 0, "/v1/jobs?cluster=prod"],
  ["rollout start --name shop --clusters prod --values /nonexistent", 3, "cannot read"],
  ["backup target s3://bucket --append-only", 0, '"isAppendOnly":true', "s3.amazonaws.com/bucket"],
  ["backup enable shop --every 15", 2, "Add a unit"],
  ["backup enable shop --keep 3", 2, "append-only repository"],
  [
    `backup enable shop --to /b --every 15m --no-append-only ${SECRETS}`,
    4,
    '"everyMs":900000,"isAppendOnly":false',
    '"GOOGLE_PROJECT_ID":"p"',
  ],
  ["backup enable shop --to b --append-only", 2, '"isAppendOnly":true', "invalid repository URL"],
  [
    "backup enable shop --to /b --continuous --archive-every 5s",
    4,
    '"isContinuous":true',
    '"archiveEveryMs":5000',
  ],
  ["backup enable shop --to /b --no-continuous --archive-every 5s", 2, "only continuous backups"],
  ["backup ls archived --utc", 0, "gap         1970-01-01 00:01:00.000Z  1970-01-01 00:02:00.000Z"],
  [
    "backup restore archived --at 1970-01-01T00:00:30Z --dry-run --json",
    0,
    '"id":"0123abcd"',
    '"atMs":30000',
  ],
  ["backup restore archived --dry-run --json", 0, '"id":"4567abcd"', '"atMs":180000'],
  [
    "backup restore archived --at 1970-01-01T00:01:30Z --utc",
    3,
    'use --at "1970-01-01 00:01:00.000Z"',
  ],
  ...operation("backup now shop"),
  ...operation("backup verify shop"),
  [`backup ls shop --at 1970-01-01T00:01Z --from /b ${SECRETS}`, 0, '"untilMs":60000', "0123abcd"],
  ["backup restore shop", 2, "backup 0123abcd", "confirmation required"],
  ["backup restore shop --from-directory /base", 2, "need /base", "confirmation required"],
  ["backup restore shop --at 2999-01-01", 2, "is in the future"],
  ["backup restore shop --discard", 2, "given up on both nodes", "confirmation required"],
  ["backup restore shop --id ffffffff", 3, "no complete backup ffffffff"],
  ...operation(
    "backup restore shop --at 1h --to /found",
    "untilMs=",
    '"to":"/found","node":"node2"',
  ),
  ...operation("backup restore shop --to /found --path /srv/shop/a", '"path":"/srv/shop/a"'),
  ["backup restore shop --path /srv/shop/a", 2, "--path needs --to"],
  ...operation(`backup restore shop --undo 3fa81c20 ${CONFIRMED}`, '"undo":"3fa81c20"'),
  ["backup restore shop --undo", 3, "no recent job has restored shop"],
  ...operation(
    "backup restore shop --from-directory /base --node node1 --dry-run",
    '"/base","node":"node1"',
    '"dryRun":true',
  ),
  [
    `backup restore shop ${CONFIRMED} --set a=b --values $FOLDER/values --nodes node2 --no-wait`,
    0,
    "keeps its configuration",
  ],
  [`backup restore lost --from /b ${SECRETS} --dry-run`, 0, "lost would be installed"],
  [`backup disable shop ${CONFIRMED}`, 0, "backups of shop disabled"],
  [`module uninstall shop ${CONFIRMED} --no-wait`, 0, "DELETE /v1/clusters/prod/modules/shop"],
  [
    "token create node3 --address default=127.0.0.13 --expires 10m",
    0,
    '"default":"127.0.0.13"',
    '"expiresInMs":600000',
  ],
  ["join --url $AGENTS --node node3 --state $FOLDER/node3 --start", 2, "omit --state"],
  ["join --url $AGENTS --node node3 --token $OUTPUT --state $FOLDER/node3", 0, "node3 has joined"],
  [
    "node replace node3 --address default=127.0.0.14 --yes --confirm node3",
    0,
    '"default":"127.0.0.14"',
  ],
  [
    "join --url $AGENTS --node node3 --token $OUTPUT --state $FOLDER/node3 --force",
    0,
    "node3 has joined",
  ],
  [
    "join --url $AGENTS --node node4 --state $FOLDER/node4 --cluster prod --attest gcp=$RECORDER --ca $CA --address default=in_valid --wait 1m --no-checks",
    130,
    "GET /computeMetadata/",
    "join failed, retrying: ",
    "addresses.default",
  ],
  ["join --url $AGENTS --node node4 --state $FOLDER/node3 --recover", 8, "is node3, not node4"],
  ["node accept node3", 2, "NODE=MACHINE"],
  ["node accept node3=m2", 3, "/node3/acceptance", "is not waiting"],
  ["node revoke node3 --yes --confirm node3", 0, "/node3/revocation"],
  [
    `node allow node3 --aws 123456789012/role --azure ${UUID}/${UUID} --gcp shop-prod/europe-west3-a/db --replaces`,
    0,
    '"cloud":"aws"',
    '"cloud":"azure"',
    '"cloud":"gcp"',
    '"replaces":true',
  ],
  ["node allow node3 --nobody", 0, '{"machines":[]}'],
  ["address use aws-route --dry-run", 1, "/address-preflight", "needs addressSettings"],
  [
    "address use by-module --settings - --moves afterStart",
    0,
    '"addressSettings":{"modules":{}}',
    '"addressMoves":"afterStart"',
  ],
  ["user create bob --role viewer", 0, '"grants":{"*":"viewer"}'],
  ["key revoke key-1 --cascade", 3, "DELETE /v1/keys/key-1?cascade=true"],
  ["key revoke key-1 --dry-run", 3, "GET /v1/keys/key-1/descendants"],
  ["user grant bob --role prod=admin", 0, "> bob: prod=admin"],
  ["key create ci --role viewer --for 1h", 0, '"grants":{"*":"viewer"},"expiresInMs":3600000'],
  [
    "provider set https://login.example --client-id id --client-secret - --name Us --group dba:admin --groups-claim teams --scope openid",
    0,
    '"clientId":"id"',
    '"clientSecret":"{',
    '"name":"Us"',
    '"dba":{"*":"admin"}',
    '"groupsClaim":"teams"',
    '"scope":"openid"',
  ],
  [
    "module create db --template mirror --set services=db --set directories=/srv/db --nodes node1,node2 --start --data-from node1 --discard node2 --timeout 0s",
    8,
    "start db --data-from node1 --discard node2",
  ],
  ["channel set ops --webhook http://localhost/a", 0, "> whsec_"],
  ["channel set beat --heartbeat http://localhost/c", 0, '"kind":"heartbeat"'],
  ["channel set beat --teams http://localhost/e", 0, '"kind":"teams"'],
  [
    `channel set beat --pagerduty ${"a1".repeat(16)} --events-url http://localhost/f`,
    0,
    '"kind":"pagerduty"',
    '"eventsUrl":"http://localhost/f"',
  ],
  ["channel remove beat", 0, "removed"],
  ["channel set fleet --all --slack http://localhost/d", 0, "PUT /v1/alert-channels/fleet"],
  ["channel ls --all", 0, /fleet +slack/],
  ["channel remove fleet --all", 0, "DELETE /v1/alert-channels/fleet"],
  ["channel test fleet --all", 3, "POST /v1/alert-channels/fleet/test"],
  ["channel set chat --slack http://localhost/b", 0, '"kind":"slack"'],
  [
    "channel set mail --smtp localhost --port 2465 --security tls --username ann --from a@x.example --to b@x.example,c@x.example",
    0,
    '"port":2465,"security":"tls","username":"ann","password":"{',
    '"from":"a@x.example","to":["b@x.example","c@x.example"]',
  ],
  [
    "channel set sns --sns topic --role arn:aws:iam::123456789012:role/a",
    2,
    '"roleArn":"arn:',
    "topicArn",
  ],
  ["alert ls --history", 0, "no alerts yet"],
  ["alert timings --unprotected-after 1m --group-window 2s", 0, "after: 1m", "window: 2s"],
  ...["ops", "chat", "mail"].map((name): Case => [`channel remove ${name}`, 0, "removed"]),
  [
    "protect shop --vip 10.0.0.50 --name web --node node1 --nodes node1,node2 --add /a --exclude /b --generic --dry-run",
    0,
    '"vip":"10.0.0.50","name":"web","dataFrom":"node1","nodes":["node1","node2"],"add":["/a"],"exclude":["/b"],"generic":true',
    /\/var\/lib\/shop +state, 4.0 KiB\n/,
    /"dryRun":true}\n(> .*\n)+$/,
  ],
  ["protect shop --verbose --dry-run", 0, /state, .*\n +- open for writing by shop/],
  ["rehearse shop", 1, "/modules/shop/rehearsal", "/nodes/node2/runs/run_1", "did not start"],
  ["rehearse shop --at 2026-01-01T00:00:00Z", 1, '{"at":{"atMs":1767225600000'],
  ["module sync shop --node node3 --dry-run", 1, '{"node":"node3","dryRun":true}'],
  ["module sync shop --all --path /srv/a /srv/b", 1, '"all":true,"paths":["/srv/a","/srv/b"]'],
  ["protect shop --sync disk --dry-run", 0, '"sync":"disk"', /round trip +0.9 ms/],
  // test/cloud-address.test.ts checks the effects of these options.
  ["protect shop --ports 80", 2, "--ports needs --cloud-address"],
  [
    "protect shop --cloud-address --routed-address 10.0.0.50 --clients a --aws-issuer b --directory $FOLDER",
    8,
    "is not empty",
  ],
  ...[
    "update shop --ports 80 --clients a --aws-issuer b --accept new-address --dry-run --yes",
    `destroy shop ${CONFIRMED}`,
  ].map(
    (line): Case => [`address ${line} --directory $FOLDER/none`, 3, "has no cloud address of shop"],
  ),
  [
    "protect --machine --node node1 --size 1.5G --data /data/m --keep vpn --vip6 fd00::5 --dry-run",
    0,
    '"units":[],"machine":{"sizeBytes":1610612736,"data":"/data/m","keep":["vpn"],"vip6":"fd00::5"}',
  ],
  [
    "protect --machine --from 10.0.0.5 --accept snap,confinement --dry-run",
    0,
    '"from":"10.0.0.5","accept":["snap","confinement"]',
  ],
  ["protect --machine --from 10.0.0.5 --accept all", 2, "use address-lost, confinement"],
  ["protect --machine --from 10.0.0.5 --vip 10.0.0.6", 2, "cannot be used with"],
  // test/system/clouds/one-vm.test.ts checks the effects of these options.
  [
    "protect --machine --from a/b --cloud gcp --region r --account a --subnets s --ssh-key k --no-checks",
    2,
    "apply only to AWS",
  ],
  ["protect --machine --from i-0a1b2c3d --cloud aws --accept all", 2, /local-disk, .*snap/],
  ["protect shop --cloud aws", 2, "--cloud needs --machine and --from"],
  ["protect --machine", 2, "add --from ADDRESS or --node NODE"],
  ["protect shop --machine --node node1", 2, "--machine takes no units"],
  ["protect --machine --node node1 --size 40", 2, 'invalid --size "40"'],
  ["protect --machine --node node1 --data srv", 2, 'invalid --data "srv"'],
  ["protect shop --size 1G", 2, "--size needs --machine"],
  ["protect shop --sync fast", 2, "write, fsync, disk"],
  ["protect shop", 2, "add --yes"],
  ["protect shop --add var", 2, 'invalid --add "var"'],
  ["protect shop --yes --no-wait --timeout 1m", 0, '"timeoutMs":60000}', "job op_1 --wait"],
  ["protect --cancel op_1 --no-wait", 0, "/protections/op_1/cancel"],
  ["protect shop --output $FOLDER/shop.safe", 0, "--set vip=VALUE --set hostname=VALUE"],
  ["module show $FOLDER/shop.safe", 0, "/var/lib/shop", /^(?!.*(10\.0\.0\.50|node1))/s],
  ["audit --limit 2", 0, "/v1/audit?limit=2"],
  ['api PUT /v1/clusters/prod --data {"timers":"tolerant"}', 0, '"timers": "tolerant"'],
  ["cluster timers tolerant --no-wait", 0, "Timers: tolerant"],
  ["cluster timers tolerant --timeout 1s", 0, '"timers":"tolerant"'],
  ["login $AGENTS --ca 00", 5, "matches the fingerprint"],
  ["cluster create test a=127.0.0.21 --timers fast", 0, '"timers":"fast"'],
  ["cluster show test --xml", 0, 'addr="127.0.0.21"'],
  ["cluster import test /dev/null --yes --confirm test", 2, "PUT /v1/clusters/test/cluster.xml"],
  ["cluster delete test --yes --confirm test", 0, "DELETE /v1/clusters/test"],
];

const RUNNING = {
  id: "op_1",
  moduleId: "shop",
  kind: "start",
  state: "running",
  text: "running",
  actor: "test",
  createdAtMs: 0,
  deadlineMs: 0,
  finishedAtMs: null,
  steps: [],
};
const JOB = { ...RUNNING, kind: "drill", subject: "shop", checkedAtMs: 0, tasks: [] };
const BACKUP = {
  id: "0123abcd",
  atMs: 0,
  takenOn: "node2",
  bytes: 1,
  addedBytes: 1,
  nodes: ["node2"],
};
const BASES = [
  {
    ...BACKUP,
    id: "4567abcd",
    atMs: 120_000,
    isBase: true,
    window: { fromMs: 120_000, toMs: 180_000 },
  },
  { ...BACKUP, isBase: true, window: { fromMs: 0, toMs: 60_000 } },
];
const LOGS = { entries: [], isTruncated: false, missing: [], cursor: "0" };
const SILENT_NODE = { nodeId: "node2", reason: "unreachable", text: "node2 did not answer" };
/** The recorder's canned responses, by request line. */
const STUBS: readonly (readonly [RegExp, (body: string) => unknown])[] = [
  [/ \/v1\/status$/, () => ({ clusterId: "prod", nodeId: "node1", report: report("PRIM") })],
  [/ \/v1\/modules\//, () => ({ id: "local", outcome: "done", text: "done" })],
  [/\/commands$|\/operations\//, () => RUNNING],
  [/\/drills$|drain$|\/jobs\/|\/rollouts$|^POST .*\/(patches|upgrades)$/, () => JOB],
  [/^POST .*\/(backups|verify|restores|moves)$/, () => JOB],
  [/^POST .*\/protections/, () => JOB],
  [/\/(rehearsal|sync)$/, () => ({ runId: "run_1", nodeId: "node2", state: "running", text: "" })],
  [/\/runs\//, () => ({ runId: "run_1", state: "failed", text: "shop did not start" })],
  [/\/protection-plan$/, () => SHOP_PLAN],
  [/\/source(?:\?|$)/, () => ({ node: "node1", command: "line", isConnected: true })],
  [
    /archived\/backups\?untilMs/,
    () => ({ readId: "read", isPending: false, backups: BASES.slice(1), warnings: [] }),
  ],
  [/archived\/backups/, () => ({ readId: "read", isPending: false, backups: BASES, warnings: [] })],
  [/\/backups/, () => ({ readId: "read", isPending: false, backups: [BACKUP], warnings: [] })],
  [/\/logs\?.*node=/, () => LOGS],
  [/\/logs\?/, () => ({ ...LOGS, missing: [SILENT_NODE] })],
  [/\/replication-history/, () => ({ fromMs: 0, toMs: 0, nodes: [], missing: [SILENT_NODE] })],
  [/\/version-change/, () => ({ from: 8, to: 7, restarts: [], summary: ["preview"] })],
  [/^DELETE .*\/shop$/, () => ({})],
  [/\/provider$/, (body) => body && JSON.parse(body)],
  [/\/computeMetadata\//, () => `${"a".repeat(40)}.b.c`],
];

let transcript = "";
const variables = new Map<string, string>();
const recorder = createServer((request, response) => void record(request, response));
const agent = createServer((request, response) => void record(request, response));

async function record(request: IncomingMessage, response: ServerResponse): Promise<void> {
  const { method = "", url = "" } = request;
  const body = await buffer(request);
  transcript += `${method} ${url} ${body}\n`;
  response.setHeaders(new Headers(THIS_RELEASE));
  const stub = STUBS.find(([pattern]) => pattern.test(`${method} ${url}`))?.[1];
  const canned = stub?.(String(body));
  if (canned)
    return void response.end(typeof canned === "string" ? canned : JSON.stringify(canned));
  const { authorization = "", "content-type": type = "" } = request.headers;
  const headers = { authorization, "content-type": type };
  if (method === "GET" && url.includes("from=")) {
    const download = await fetch(`${server.served.apiUrl}${url}`, { headers });
    return void response.writeHead(download.status).end(await download.bytes());
  }
  const upstream = await call(method, `${server.served.apiUrl}${url}`, { headers, body });
  response.writeHead(upstream.status).end(upstream.text);
}

/** With `isInterrupted`, Ctrl-C follows the first line of output. */
function ports(isInterrupted: boolean): RunPorts {
  const interrupt = new AbortController();
  const print = (text: string): void => {
    transcript += `> ${text}\n`;
    if (isInterrupted) interrupt.abort();
  };
  return {
    terminal: {
      out(text) {
        variables.set("OUTPUT", text);
        print(stripVTControlCharacters(text));
      },
      err: print,
      isInteractive: false,
      isScreen: false,
      ask: async () => "",
      nowMs: Date.now,
      signal: interrupt.signal,
    },
    environment: { MIRRORFARM_URL: variables.get("RECORDER"), MIRRORFARM_SECRET: server.secret },
    readInput: async () => '{"modules":{}}',
  };
}

const server = await serverForFile();
const node = await TestNode.enrolled(server, "node1");
beforeAll(async () => {
  const port = await listenOnLoopback(recorder);
  await once(agent.listen(join(server.folder, "agent.sock")), "listening");
  writeFileSync(join(server.folder, "values"), "ports=8080");
  writeFileSync(
    join(server.folder, "timings.yaml"),
    "clusters: {prod: {alertTimings: {groupWindow: 31s}}}",
  );
  writeFileSync(join(server.folder, "credentials"), "GOOGLE_PROJECT_ID=p");
  const file = join(server.folder, "app.safe");
  await writeModuleFile(
    file,
    '<safe><service mode="mirror"><heart><heartbeat name="default"/></heart></service></safe>',
  );
  variables
    .set("RECORDER", `http://127.0.0.1:${port}`)
    .set("FILE", file)
    .set("FOLDER", server.folder)
    .set("AGENTS", server.served.agentUrl)
    .set("CA", server.served.caFingerprint);
});
afterAll(() => {
  recorder.close();
  agent.close();
});

for (const [line, status, ...expected] of CASES) {
  test(line, async () => {
    await node.call("POST", "/v1/nodes/self/report", report("PRIM"));
    transcript = "";
    const expand = (word: string) =>
      word.replace(/\$([A-Z]+)/, (_, name) => variables.get(name) ?? "");
    expect(await run(line.split(" ").map(expand), ports(status === 130)), transcript).toBe(status);
    for (const text of expected) expect(transcript).toMatch(text);
  });
}

test.each([
  ["y", true],
  ["", false],
])(
  "answering %j to protect's question about the mode disk selects it: %s",
  async (first, isDisk) => {
    transcript = "";
    const answers = [first, "y"];
    const { terminal, ...rest } = ports(false);
    const interactive = {
      ...terminal,
      isInteractive: true,
      ask: async () => answers.shift() ?? "",
    };
    expect(await run(["protect", "shop", "--no-wait"], { ...rest, terminal: interactive })).toBe(0);
    expect(transcript.includes('"sync":"disk"')).toBe(isDisk);
  },
);

test.runIf(HAS_HISTORY)(
  "an unedited mirror of 0.4.0 gets another mode through its template (needs the Git history)",
  async () => {
    const released = releasedTemplates("6492709b");
    const mirror = unwrap(released.find("mirror"));
    const path = join(variables.get("FOLDER") ?? "", "old.safe");
    writeFileSync(
      path,
      await writeModuleArchive([...released.files(mirror), templateMark(mirror)]),
    );
    const cli = (line: string) => run(line.split(" "), ports(false));
    const values = "--nodes node1,node2 --set services=old --set directories=/srv/old";
    expect(await cli(`module install ${path} --name old ${values}`), transcript).toBe(0);
    transcript = "";
    expect(await cli("replication mode old disk"), transcript).toBe(EXIT.conflict);
    const remedy = /mirrorfarm (module create old [^&]*) &&/.exec(transcript)?.[1] ?? "";
    expect(await cli(remedy), transcript).toBe(0);
    expect(await cli("replication mode old disk --no-restart")).toBe(0);
    expect(transcript).toContain("old version 2 uses the mode disk");
  },
);

/** The options in a command's tree that no case uses; `lines` are the cases that reach the command. */
function untested(command: Command, lines: readonly (readonly string[])[]): string[] {
  const own = command.options
    .filter(({ hidden, long = "" }) => !hidden && !lines.some((words) => words.includes(long)))
    .map(({ flags }) => flags);
  const nextCommand = (words: readonly string[]) =>
    words.find((word) => command.commands.some((child) => child.name() === word));
  const below = command.commands.flatMap((child) =>
    untested(
      child,
      lines.filter((words) => nextCommand(words) === child.name()),
    ),
  );
  return [...own, ...below].map((text) => `${command.name()} ${text}`);
}

test("every option has a case above", async () => {
  const program = await buildProgram(ports(false));
  const lines = CASES.map(([line]) => line.split(" "));
  expect(untested(program, lines)).toEqual([]);
  program.commands.find((command) => command.name() === "audit")?.option("--since <time>");
  expect(untested(program, lines)).toEqual(["mirrorfarm audit --since <time>"]);
});
