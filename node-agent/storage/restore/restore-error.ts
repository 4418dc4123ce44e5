/** The failures after which a restore tries another method. */

/** `needsCopy`: the backup lacks something that only `restic restore` can supply. */
export type RestoreObstacle = "needsCopy" | "noSpace";

export class RestoreError extends Error {
  readonly obstacle: RestoreObstacle;

  constructor(obstacle: RestoreObstacle, message: string) {
    super(message);
    this.obstacle = obstacle;
  }
}

/** An agent of 0.6.0 recognizes this text in the output of delta-main.ts. */
export const needsCopy = (): RestoreError =>
  new RestoreError("needsCopy", "the backup cannot be read through a mount");

export const obstacleOf = (error: unknown): RestoreObstacle | undefined =>
  error instanceof RestoreError ? error.obstacle : undefined;
