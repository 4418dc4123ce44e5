/** Divides the jobs outside the core into slices of equal length, by the table in durations.tsv. Pure. */
import { hasPassed, type Job, keyOf, type Result, runsAlone } from "./job.ts";

export type Duration = Pick<
  Result,
  "file" | "selection" | "extraSeconds" | "wallSeconds" | "cpuSeconds"
>;

/** The average of the slices. A longer job gets a slice to itself. */
const SLICE_SECONDS = 300;
/** Only `npm run test:release` runs a longer job. */
const JOB_SECONDS_MAX = 900;
/** The table omits shorter jobs of the core. */
const LISTED_SECONDS_MIN = 30;
const HEADER = "extra\twall\tcpu\tfile\tselection";

export const parseDurations = (text: string): readonly Duration[] =>
  text
    .trim()
    .split("\n")
    .slice(1)
    .map((line) => {
      const [extra, wall, cpu, file = "", selection = ""] = line.split("\t");
      return {
        file,
        selection,
        extraSeconds: Number(extra),
        wallSeconds: Number(wall),
        cpuSeconds: cpu === "-" ? null : Number(cpu),
      };
    });

/** Takes the times of the jobs that passed, and drops the files and parts that no longer exist. */
export function refreshDurations(
  old: readonly Duration[],
  results: readonly Result[],
  files: readonly string[],
): string {
  const passed = results.filter(hasPassed);
  const exists = ({ file, selection }: Duration): boolean => {
    const parts = passed.find((main) => keyOf(main) === file)?.parts ?? [selection];
    return files.includes(file) && ["main", ...parts].includes(selection);
  };
  const lines = [...new Map([...old, ...passed].map((row) => [keyOf(row), row])).values()]
    .filter((row) => exists(row) && (row.extraSeconds > 0 || row.wallSeconds >= LISTED_SECONDS_MIN))
    .toSorted((a, b) => (keyOf(a) < keyOf(b) ? -1 : 1))
    .map(({ extraSeconds, wallSeconds, cpuSeconds, file, selection }) =>
      [extraSeconds, wallSeconds.toFixed(0), cpuSeconds?.toFixed(0) ?? "-", file, selection].join(
        "\t",
      ),
    );
  return [HEADER, ...lines, ""].join("\n");
}

/** Each job goes to the shortest slice, the longest job first. */
export function slicesOf(
  core: readonly Job[],
  durations: readonly Duration[],
): readonly (readonly Job[])[] {
  const rows = durations
    .flatMap(({ file, selection, extraSeconds: seconds }) =>
      core
        .filter((job) => job.file === file)
        .map((job) => ({ job: { ...job, selection }, seconds })),
    )
    .filter(
      ({ job, seconds }) =>
        seconds > 0 &&
        seconds <= JOB_SECONDS_MAX &&
        job.stage.suite === "system" &&
        !runsAlone(job),
    );
  const length = Math.ceil(rows.reduce((sum, { seconds }) => sum + seconds, 0) / SLICE_SECONDS);
  const slices = Array.from({ length }, (): { jobs: Job[]; seconds: number } => ({
    jobs: [],
    seconds: 0,
  }));
  for (const { job, seconds } of rows.toSorted((a, b) => b.seconds - a.seconds)) {
    const shortest = slices.reduce((a, b) => (b.seconds < a.seconds ? b : a));
    shortest.jobs.push(job);
    shortest.seconds += seconds;
  }
  return slices.map(({ jobs }) => jobs);
}
