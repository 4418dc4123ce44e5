import { RemovalPolicy } from "aws-cdk-lib";
import type { IGrantable } from "aws-cdk-lib/aws-iam";
import { type IKey, Key, KeySpec, KeyUsage } from "aws-cdk-lib/aws-kms";
import { Construct } from "constructs";
import type { Deployment } from "../deployment.ts";

/**
 * The CA's private key, which never leaves KMS. It outlives the stack, because nodes cannot join or
 * renew their certificates without it. Only the rollback of its creation deletes it.
 */
export class AuthorityKey extends Construct {
  readonly key: IKey;

  constructor(scope: Construct, id: string, { existingKey }: Pick<Deployment, "existingKey">) {
    super(scope, id);
    if (existingKey !== undefined) {
      this.key = Key.fromKeyArn(this, "Key", existingKey);
      return;
    }
    this.key = new Key(this, "Key", {
      keySpec: KeySpec.ECC_NIST_P256,
      keyUsage: KeyUsage.SIGN_VERIFY,
      description: "Mirrorfarm: signs the certificates of nodes",
      removalPolicy: RemovalPolicy.RETAIN_ON_UPDATE_OR_DELETE,
    });
  }

  grantSigning(grantee: IGrantable): void {
    this.key.grant(grantee, "kms:Sign", "kms:GetPublicKey");
  }
}
