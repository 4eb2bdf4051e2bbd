// Maps the repository's paths to the site's addresses.
import { existsSync, readFileSync } from "node:fs";
import { join, posix, relative } from "node:path";
import { fileURLToPath } from "node:url";
import type { MarkdownEnv, MarkdownRenderer } from "vitepress";

export const root = fileURLToPath(new URL("../../..", import.meta.url));
export const repository = "https://github.com/conclavehq/conclave";

/** Returns the name of a Markdown file in the site, where a README is the index page of its folder. */
export function pageName(file: string): string {
  return file.replace(/(^|\/)README\.md$/, "$1index.md");
}

/** Returns the path from the root that a link in a page names. For a folder, that is its README if it has one. */
export function linkedFile(page: string, path: string): string {
  const file = path ? posix.join(posix.dirname(page), path) : page;
  if (file.startsWith("../") || !existsSync(join(root, file))) throw new Error(`${page}: the link to ${path} names no file`);
  const readme = posix.join(file, "README.md");
  return existsSync(join(root, readme)) ? readme : file;
}

/** Returns the address of a file: its page in the site, or else its source in the repository. */
export function address(file: string): string {
  if (!file.endsWith(".md")) return `${repository}/blob/main/${file}`;
  return `/${pageName(file)}`.replace(/\/index\.md$/, "/").replace(/\.md$/, ".html");
}

/** Rewrites relative links, and throws if one names no file or no heading. */
export function links(md: MarkdownRenderer): void {
  const known = new Map<string, (string | null)[]>();
  function anchors(file: string): (string | null)[] {
    const ids = known.get(file) ?? md.parse(readFileSync(join(root, file), "utf8"), {}).map((token) => token.attrGet("id"));
    known.set(file, ids);
    return ids;
  }

  function rewrite(page: string, href: string): string {
    const [path = "", anchor] = decodeURI(href).split("#");
    const file = linkedFile(page, path);
    if (!anchor) return address(file);
    if (file.endsWith(".md") && !anchors(file).includes(anchor)) throw new Error(`${page}: the link to ${href} names no heading`);
    return path ? `${address(file)}#${anchor}` : href;
  }

  const render = md.renderer.rules.link_open;
  if (!render) throw new Error("VitePress has no rule for links");
  md.renderer.rules.link_open = (tokens, i, options, env: MarkdownEnv, self) => {
    const link = tokens[i];
    const href = link?.attrGet("class") !== "header-anchor" && link?.attrGet("href");
    if (href && !URL.canParse(href)) link?.attrSet("href", rewrite(relative(root, env.realPath ?? env.path), href));
    return render(tokens, i, options, env, self);
  };
}
