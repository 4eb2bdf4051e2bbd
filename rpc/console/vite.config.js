import { fileURLToPath } from "node:url";

// One bundle with relative URLs: the next request may reach a node of another version, or pass
// through a proxy with a path prefix. Nothing is inlined, which the content security policy forbids.
export default {
  base: "./",
  // The generated code belongs to the TypeScript client, and must use this package's copy of its runtime.
  resolve: {
    alias: { "@conclavehq/client/gen": fileURLToPath(new URL("../../clients/typescript/src/gen/conclave/v1", import.meta.url)) },
    dedupe: ["@bufbuild/protobuf"],
  },
  build: { modulePreload: false, assetsInlineLimit: 0, cssTarget: ["chrome123", "firefox120", "safari17.5"], license: { fileName: "licenses.txt" } },
};
