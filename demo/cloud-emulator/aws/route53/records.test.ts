import {
  ChangeResourceRecordSetsCommand,
  GetChangeCommand,
  ListResourceRecordSetsCommand,
} from "@aws-sdk/client-route-53";
import { expect, test } from "vitest";
import { refusalOf, startAws } from "../../testing/start-aws.ts";
import { startForEachTest } from "../../testing/start-for-each-test.ts";
import { NAME, VMS, ZONE } from "../two-vms.ts";

const aws = startForEachTest(startAws);

const upsert = (Name: string, Value: string) =>
  new ChangeResourceRecordSetsCommand({
    HostedZoneId: ZONE,
    ChangeBatch: {
      Changes: [
        {
          Action: "UPSERT",
          ResourceRecordSet: { Name, Type: "A", TTL: 5, ResourceRecords: [{ Value }] },
        },
      ],
    },
  });

// API_GetChange: "PENDING indicates that the changes in this request have not propagated to all Amazon
// Route 53 DNS servers"; INSYNC that they have.
test("a change is pending until it reaches the name servers", async () => {
  const { ChangeInfo } = await aws.dns.send(upsert(NAME, "10.0.1.12"));
  expect(ChangeInfo?.Status).toBe("PENDING");
  expect(aws.fabric.reached(`${NAME}.`)).toEqual([VMS.node1]);
  aws.time.advance(6_000);
  const { ChangeInfo: polled } = await aws.dns.send(new GetChangeCommand({ Id: ChangeInfo?.Id }));
  expect(polled?.Status).toBe("INSYNC");
  expect(aws.fabric.reached(`${NAME}.`)).toEqual([VMS.node2]);
});

// API_ListResourceRecordSets: results begin "at a position specified by the name and type
// elements".
test("a listing starts at the given name, or at the next one if that is missing", async () => {
  const list = async (StartRecordName: string) => {
    const start = { StartRecordName, StartRecordType: "A", MaxItems: 1 } as const;
    const command = new ListResourceRecordSetsCommand({ HostedZoneId: ZONE, ...start });
    return (await aws.dns.send(command)).ResourceRecordSets?.map(({ Name }) => Name);
  };
  expect(await list(NAME)).toEqual([`${NAME}.`]);
  expect(await list("sun.example.com")).toEqual(["www.example.com."]);
});

// API_ChangeResourceRecordSets, errors: InvalidChangeBatch, NoSuchHostedZone.
test("a name outside the zone is rejected", async () => {
  const refused = await refusalOf(aws.dns.send(upsert("shop.example.org", "10.0.1.12")));
  expect(refused).toMatch(/^InvalidChangeBatch/);
});
