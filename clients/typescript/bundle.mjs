// Builds dist/. The client and its libraries become one file, because loading their modules took half of a program's
// start. The generated API stays separate, and imports the installed @bufbuild/protobuf as the application does.
import { execSync } from "node:child_process";
import { cpSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { build } from "rolldown";

const compiled = "build/package";
for (const directory of ["dist", compiled]) rmSync(directory, { recursive: true, force: true });
execSync("tsc -p tsconfig.build.json && tsc -p tsconfig.cjs.json", { stdio: "inherit" });
cpSync(`${compiled}/gen`, "dist/gen", { recursive: true });
writeFileSync("dist/cjs/package.json", JSON.stringify({ type: "commonjs" }));

/** The distinct license headers of the bundled libraries. */
const notices = new Set();
const collectNotices = {
  name: "notices",
  moduleParsed({ id }) {
    if (id.includes("node_modules")) notices.add(/^\/\/ Copyright.*\n(\/\/.*\n)*/.exec(readFileSync(id, "utf8"))?.[0]);
  },
};
await build({
  input: [`${compiled}/index.js`, `${compiled}/testing.js`],
  platform: "node",
  plugins: [collectNotices],
  output: { dir: "dist", chunkFileNames: "client.js", comments: false },
});
await build({
  input: `${compiled}/otel.js`,
  platform: "node",
  external: ["@opentelemetry/api"],
  output: { dir: "dist", comments: false },
});
notices.delete(undefined);
const preface = "client.js contains @bufbuild/protobuf and @connectrpc/connect.\n";
writeFileSync("dist/licenses.txt", [preface, ...notices].join("\n").replace(/^\/\/ ?/gm, ""));
