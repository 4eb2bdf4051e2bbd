// The site has a page for each Markdown file of the repository, at the same path. The files contain no VitePress syntax.
import { join } from "node:path";
import { slug } from "github-slugger";
import type { Plugin } from "vite";
import { defineConfig } from "vitepress";
import { readContents } from "./contents";
import { links, pageName, repository, root } from "./links";
import { search } from "./search";
import { tabs } from "./tabs";
import { plainText } from "./text";

/** The pages have no node_modules above them, so the code that renders them finds Vue only when it runs. */
const externalVue: Plugin = {
  name: "external-vue",
  enforce: "pre",
  resolveId: (id, _importer, { ssr }) => (ssr && /^vue($|\/)/.test(id) ? { id, external: true } : null),
};

const { sidebar, summaries } = readContents("docs/README.md");

export default defineConfig({
  title: "Conclave",
  description: "Locks, leader election, job queues and service discovery from one replicated binary",
  head: [["link", { rel: "icon", href: "/icon.svg" }]],
  srcDir: root,
  srcExclude: ["runs/**", "**/target/**", "**/testdata/**"],
  outDir: "dist",
  rewrites: pageName,
  metaChunk: true, // the sidebar's data is one file, instead of a part of each page
  markdown: {
    html: false,
    attrs: { disable: true },
    anchor: { slugify: (heading: string) => slug(heading) },
    // The highlighter has no grammar for these.
    languages: ["haproxy", "unbound"].map((name) => ({ name, scopeName: `source.${name}`, patterns: [], repository: {} })),
    config: (md) => md.use(plainText).use(links).use(tabs),
  },
  themeConfig: {
    logo: { src: "/icon.svg", alt: "" },
    nav: [
      { text: "Manual", link: "/docs/" },
      { text: "Changelog", link: "/CHANGELOG" },
      { text: "Source", link: repository },
    ],
    sidebar,
    outline: [2, 3],
    search: { provider: "local", options: search(summaries) },
  },
  vite: {
    publicDir: join(root, "rpc/console/public"),
    plugins: [externalVue],
    build: { chunkSizeWarningLimit: 2000 }, // the search index is loaded only for a search
  },
});
