/**
 * An interrupted resync of a release before 0.4.0 could damage a copy unnoticed. A mirror that such
 * a release has replicated is therefore verified once. The state is a marker in the state directory.
 */
import {
  type IncompleteMarker,
  incompleteMarker,
  joinedMarker,
  markerFile,
} from "../change-log/incomplete-marker.ts";

export class UpgradeCheck {
  readonly #verified: IncompleteMarker;
  #isDue: boolean;

  constructor(stateDirectory: string) {
    this.#verified = markerFile(stateDirectory, "upgrade-verified");
    this.#isDue = !this.#verified.isSet();
    // No release has replicated a new copy yet.
    if (!joinedMarker(stateDirectory).isSet() && !incompleteMarker(stateDirectory).isSet())
      this.isDue = false;
  }

  get isDue(): boolean {
    return this.#isDue;
  }

  set isDue(isDue: boolean) {
    if (isDue === this.#isDue) return;
    this.#isDue = isDue;
    try {
      if (isDue) this.#verified.clear();
      else this.#verified.set();
    } catch {
      // The quorum store reports a failed state disk.
    }
  }
}
