import react from "@vitejs/plugin-react";
import { defineConfig, type Plugin } from "vite";

/** The global styles embed eight fonts of 17 kB each; the console uses regular and bold. */
const usedFontsOnly: Plugin = {
  name: "used-fonts-only",
  enforce: "pre",
  transform(code, id) {
    if (!id.endsWith("global-styles/index.css")) return null;
    return code.replace(/@font-face\s*\{[^}]*\}/g, (face) =>
      /font-style:\s*italic|font-weight:\s*[38]00/.test(face) ? "" : face,
    );
  },
};

/** Every list imports a library for dragging its items, which no list of the console allows. */
const withoutSorting: Plugin = {
  name: "without-sorting",
  load: (id) =>
    id.endsWith("/components/sortable-area/index.js")
      ? 'export default () => { throw new Error("this build has no sortable lists"); }'
      : null,
};

/**
 * Builds console/dist, which the control plane serves. File names carry a content hash, so browsers
 * can cache them indefinitely. Libraries get separate chunks, which stay cached across upgrades.
 * Nothing is loaded from other origins.
 */
export default defineConfig({
  root: import.meta.dirname,
  plugins: [usedFontsOnly, withoutSorting, react()],
  build: {
    outDir: "dist",
    emptyOutDir: true,
    target: "es2022",
    // Current browsers preload modules natively, and the others only load the pages more slowly.
    modulePreload: { polyfill: false },
    // A data URL in a script would need a looser content security policy than the server sends.
    assetsInlineLimit: 0,
    chunkSizeWarningLimit: 900,
    rolldownOptions: {
      output: {
        codeSplitting: {
          groups: [
            { name: "react", test: /node_modules\/(react|react-dom|react-router|scheduler)\// },
            { name: "contract", test: /node_modules\/zod\// },
            // One file compresses better than the forty that lazy pages would split it into.
            { name: "shell", tags: ["$initial"] },
          ],
        },
      },
    },
  },
});
