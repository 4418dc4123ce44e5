import { App, Stack } from "aws-cdk-lib";
import { Annotations, Match, Template } from "aws-cdk-lib/assertions";
import { InstanceType, KeyPair, Peer, Vpc } from "aws-cdk-lib/aws-ec2";
import { expect, test, vi } from "vitest";
import { MirrorfarmCluster, type MirrorfarmClusterProps } from "./mirrorfarm-cluster.ts";

vi.stubEnv("CDK_VALIDATION", "false");

const agent = (architecture: string) => ({
  url: `https://farm.example.com/mirrorfarm-agent-linux-${architecture}-0.tar.gz`,
  sha256: "b".repeat(64),
});
const CONTROL_PLANE = {
  url: "https://farm.example.com",
  caFingerprint: "a".repeat(64),
  account: "111111111111",
  addressRoles: ["api", "mover"],
  agent: agent("x64"),
};
type Json = ReturnType<typeof JSON.parse>;
type Options = Partial<MirrorfarmClusterProps>;

function build(options: (vpc: Vpc) => Options = () => ({}), natGateways = 2): Stack {
  const stack = new Stack(new App({ context: { "aws:cdk:disable-stack-trace": true } }), "test");
  const vpc = new Vpc(stack, "Network", { maxAzs: 2, natGateways });
  new MirrorfarmCluster(stack, "Shop", {
    vpc,
    subnets: vpc.privateSubnets,
    controlPlane: CONTROL_PLANE,
    cluster: "shop",
    module: { name: "shop", mode: "mirror", ports: [443] },
    address: { kind: "loadBalancer" },
    ...options(vpc),
  });
  return stack;
}
const ref = (pattern: string) => ({ Ref: Match.stringLikeRegexp(pattern) });
const warningsOf = (stack: Stack) =>
  Annotations.fromStack(stack)
    .findWarning("/test/Shop", Match.anyValue())
    .map(({ entry }) => entry.data);

test("the cluster's role trusts the control plane's roles, for this cluster only", () => {
  const arn = (name: string) => ({
    "Fn::Join": ["", Match.arrayWith([`:iam::111111111111:${name}`])],
  });
  const template = Template.fromStack(build());
  template.hasResourceProperties("AWS::IAM::Role", {
    Path: "/mirrorfarm/",
    AssumeRolePolicyDocument: {
      Statement: [
        {
          Principal: { AWS: arn("root") },
          Condition: {
            StringEquals: { "sts:ExternalId": "mirrorfarm:shop" },
            ArnEquals: { "aws:PrincipalArn": [arn("role/api"), arn("role/mover")] },
          },
        },
      ],
    },
  });
  template.allResourcesProperties("AWS::IAM::Policy", { Roles: [ref("^Shop")] });
  expect(JSON.stringify(template.findOutputs("*"))).toContain("roleArn");
});

test("data disks are retained except by a rolled-back creation, and each node signals its own group", () => {
  const template = Template.fromStack(build(() => ({ installScript: "install-shop\r\n" })));
  template.resourceCountIs("AWS::EC2::Volume", 2);
  template.allResources("AWS::EC2::Volume", {
    DeletionPolicy: "RetainExceptOnCreate",
    UpdateReplacePolicy: "Retain",
  });
  const groups = template.findResources("AWS::AutoScaling::AutoScalingGroup", {
    CreationPolicy: { ResourceSignal: { Count: 1 } },
    UpdatePolicy: Match.absent(),
    DependsOn: Match.arrayWith([Match.stringLikeRegexp("DefaultRoute")]),
  });
  expect(Object.keys(groups)).toHaveLength(2);
  for (const [id, { Properties }] of Object.entries(groups)) {
    const launch = JSON.stringify(
      template.toJSON()["Resources"][Properties.LaunchTemplate.LaunchTemplateId.Ref],
    );
    expect(launch).toContain(`resource='${id}'`);
    expect(launch).toMatch(/mount_disk .* '\/data'.*install-shop\\n.*agent\.tar\.gz/);
  }
});

test("warns if a node may be unable to reach the witness", () => {
  expect(warningsOf(build())).toEqual([]);
  expect(warningsOf(build(undefined, 1))).toEqual([
    expect.stringMatching(/^node2 uses a NAT gateway in another/),
  ]);
  expect(warningsOf(build((vpc) => ({ subnets: vpc.publicSubnets })))[0]).toMatch(/no public IP/);
  const imported = build((scope) => {
    const vpc = Vpc.fromVpcAttributes(scope, "Imported", {
      vpcId: "vpc-1",
      vpcCidrBlock: "10.0.0.0/16",
      availabilityZones: ["a", "b"],
      privateSubnetIds: ["subnet-1", "subnet-2"],
    });
    return { vpc, subnets: vpc.privateSubnets };
  });
  expect(warningsOf(imported)[0]).toContain("unverifiedEgress");
});

test("an internet-facing load balancer uses the public subnets", () => {
  const stack = build(() => ({ address: { kind: "loadBalancer", isInternetFacing: true } }));
  Template.fromStack(stack).hasResourceProperties("AWS::ElasticLoadBalancingV2::LoadBalancer", {
    Subnets: [ref("PublicSubnet1"), ref("PublicSubnet2")],
  });
});

test("an internet-facing load balancer causes a warning unless its clients are named", () => {
  const address = { kind: "loadBalancer", isInternetFacing: true } as const;
  expect(warningsOf(build(() => ({ address }))).join()).toContain("whole internet");
  const confirmed = build(() => ({ address, clients: Peer.anyIpv4() }));
  expect(warningsOf(confirmed).join()).not.toContain("whole internet");
});

test("the arm64, SSM and SSH options reach the template", () => {
  const stack = build((vpc) => ({
    architecture: "arm64",
    controlPlane: { ...CONTROL_PLANE, agents: { arm64: agent("arm64") } },
    ssm: true,
    keyPair: KeyPair.fromKeyPairName(vpc, "Key", "ops"),
    sshFrom: Peer.ipv4("192.0.2.0/24"),
  }));
  const template = Template.fromStack(stack);
  template.allResourcesProperties("AWS::EC2::LaunchTemplate", {
    LaunchTemplateData: { InstanceType: "t4g.small", ImageId: ref("arm64"), KeyName: "ops" },
  });
  template.hasResourceProperties("AWS::EC2::SecurityGroup", {
    SecurityGroupIngress: [{ CidrIp: "192.0.2.0/24", FromPort: 22 }],
  });
  expect(JSON.stringify(template)).toContain("AmazonSSMManagedInstanceCore");
  expect(JSON.stringify(template)).toContain(agent("arm64").url);
});

test("Debian gets its official image, its root device and the SSM agent", () => {
  const template = Template.fromStack(build(() => ({ distribution: "debian-13", ssm: true })));
  template.hasParameter("*", { Default: "/aws/service/debian/release/13/latest/amd64" });
  template.allResourcesProperties("AWS::EC2::LaunchTemplate", {
    LaunchTemplateData: { BlockDeviceMappings: [{ DeviceName: "/dev/xvda" }] },
  });
  expect(JSON.stringify(template)).toContain("debian_amd64/amazon-ssm-agent.deb");
});

test.each<[RegExp, Options]>([
  [/invalid distribution "debian-9"/, Object({ distribution: "debian-9" })],
  [/no agent package for arm64/, { instanceType: new InstanceType("m7g.large") }],
  [/t3.large is x64/, { architecture: "arm64", instanceType: new InstanceType("t3.large") }],
  [/invalid cluster "Prod 1"/, { cluster: "Prod 1" }],
  [/invalid dataDisk.mountPath "\/"/, { dataDisk: { mountPath: "/" } }],
  [/installScript is \d+ bytes too long/, { installScript: "x".repeat(16_000) }],
])("rejects at synthesis: %s", (message, options) => {
  expect(() => build(() => options)).toThrow(message);
});

test("peers may exchange farm heartbeats and probe the service", () => {
  const template = Template.fromStack(build());
  for (const direction of ["Ingress", "Egress"]) {
    template.hasResourceProperties(`AWS::EC2::SecurityGroup${direction}`, {
      IpProtocol: "udp",
      FromPort: 7403,
    });
    template.hasResourceProperties(`AWS::EC2::SecurityGroup${direction}`, {
      Description: "service probes",
      FromPort: 443,
    });
  }
});

test("nodes may reach a self-hosted control plane on its own port", () => {
  const controlPlane = { ...CONTROL_PLANE, url: "https://farm.example.com:7443" };
  const template = Template.fromStack(build(() => ({ controlPlane })));
  template.hasResourceProperties("AWS::EC2::SecurityGroup", {
    SecurityGroupEgress: Match.arrayWith([Match.objectLike({ FromPort: 7443 })]),
  });
});

test("the backup bucket outlives the stack, and nodes cannot delete its history", () => {
  const template = Template.fromStack(build(() => ({ backup: true })));
  template.hasResource("AWS::S3::Bucket", {
    DeletionPolicy: "RetainExceptOnCreate",
    Properties: { VersioningConfiguration: { Status: "Enabled" } },
  });
  const policies = JSON.stringify(template.findResources("AWS::IAM::Policy"));
  expect(policies.match(/s3:(Delete|\*)[^"]*/g)).toEqual(["s3:DeleteObject", "s3:DeleteObject"]);
  expect(JSON.stringify(template.findOutputs("*"))).toContain("backupUrl");
});

const WEB = { name: "web", mode: "farm", ports: [80] } as const;
const resourcesOf = (stack: Stack, type: string) =>
  Template.fromStack(stack).findResources(`AWS::ElasticLoadBalancingV2::${type}`);

test("public clients that are added later get their own balancer and target groups", () => {
  const before = build(() => ({ otherModules: [WEB] }));
  const after = build(() => ({
    otherModules: [WEB],
    publicClients: [Peer.ipv4("203.0.113.7/32")],
  }));
  for (const type of ["LoadBalancer", "Listener", "TargetGroup"])
    expect(resourcesOf(after, type)).toMatchObject(resourcesOf(before, type));
  const values = (type: string, pick: (properties: Json) => string): string[] =>
    Object.values(resourcesOf(after, type)).map(({ Properties }) => pick(Properties));
  expect(values("LoadBalancer", ({ Scheme }) => Scheme)).toEqual(["internal", "internet-facing"]);
  expect(new Set(values("Listener", (one) => one.DefaultActions[0].TargetGroupArn.Ref)).size).toBe(
    4,
  );
  expect(new Set(values("TargetGroup", (one) => `${one.Port} ${one.HealthCheckPath}`))).toEqual(
    new Set(["443 /var/modules/shop/ready.txt", "80 /var/modules/web/ready.txt"]),
  );
});

test("only a farm's connections outlast a failed probe", () => {
  const groups = Object.values(
    resourcesOf(
      build(() => ({ otherModules: [WEB] })),
      "TargetGroup",
    ),
  );
  const attribute = /connection_termination.enabled","Value":"false"/;
  const kept = groups.filter((group) => attribute.test(JSON.stringify(group)));
  expect(kept).toMatchObject([{ Properties: { Port: 80 } }]);
});

test("beside a routed mirror, only the farm is behind the load balancer", () => {
  const stack = build(() => ({
    address: { kind: "overlayIp", address: "10.99.0.50", routeTables: ["rtb-0a1b2c3d"] },
    otherModules: [WEB],
  }));
  expect(Object.values(resourcesOf(stack, "Listener"))).toMatchObject([
    { Properties: { Port: 80 } },
  ]);
  Template.fromStack(stack).hasOutput("*", { Value: "by-module" });
});

test("two modules cannot share a port, and a mirror's third subnet gets a warning", () => {
  expect(() => build(() => ({ otherModules: [{ ...WEB, ports: [443] }] }))).toThrow("port 443");
  const stack = build((vpc) => ({ subnets: [...vpc.privateSubnets, ...vpc.privateSubnets] }));
  expect(warningsOf(stack)).toEqual([expect.stringContaining("a mirror runs on two nodes")]);
});
