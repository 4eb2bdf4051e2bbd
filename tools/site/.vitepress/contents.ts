import { readFileSync } from "node:fs";
import { join } from "node:path";
import type { DefaultTheme } from "vitepress";
import { address, linkedFile, root } from "./links";

type Item = DefaultTheme.SidebarItem;

interface Contents {
  /** A group for each heading, and an entry for the link that starts each bullet. */
  sidebar: Item[];
  /** The text of each bullet, by the address of its page. */
  summaries: Map<string, string>;
}

/** Reads the manual's index page. */
export function readContents(index: string): Contents {
  const summaries = new Map<string, string>();
  const parts: Item[] = [];
  let part = parts;
  let group = parts;
  for (const line of readFileSync(join(root, index), "utf8").split("\n")) {
    if (line.startsWith("## ")) {
      part = [];
      group = part;
      parts.push({ text: line.slice(3), items: part, collapsed: false });
    } else if (line.startsWith("### ")) {
      group = [];
      part.push({ text: line.slice(4), items: group, collapsed: true });
    } else if (line.startsWith("- ")) {
      const [, text, path, purpose] = /^- \[(.+?)\]\(([^)#]+)\)(.*)/.exec(line) ?? [];
      if (!text || !path) throw new Error(`${index}: start this bullet with a link to a whole page, for the sidebar: ${line}`);
      const link = address(linkedFile(index, path));
      group.push({ text, link });
      summaries.set(link, text + purpose);
    }
  }
  return { sidebar: parts, summaries };
}
