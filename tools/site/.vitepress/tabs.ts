import type { MarkdownRenderer } from "vitepress";

type Token = ReturnType<MarkdownRenderer["parse"]>[number];

const labels = new Map([
  ["go", "Go"],
  ["python", "Python"],
  ["ts", "TypeScript"],
  ["java", "Java"],
  ["sh", "CLI"],
]);

/** Returns the adjacent blocks at the start of tokens that each have another language. */
function leadingBlocks(tokens: Token[]): Token[] {
  const blocks: Token[] = [];
  for (const token of tokens) {
    if (token.type !== "fence" || !labels.has(token.info) || blocks.some(({ info }) => info === token.info)) break;
    blocks.push(token);
  }
  return blocks;
}

/**
 * Reports whether blocks are alternatives. Those of two clients are. One client's block and a command are steps,
 * except after Go, because some recipes exist only in Go and the CLI.
 */
function areAlternatives(blocks: Token[]): boolean {
  return blocks.filter(({ info }) => info !== "sh").length > 1 || (blocks.length > 1 && blocks[0]?.info === "go");
}

/** Puts alternative blocks into VitePress's code groups, which it shows as tabs. */
export function tabs(md: MarkdownRenderer): void {
  md.core.ruler.push("tabs", ({ tokens, Token }) => {
    for (let i = 0; i < tokens.length; i++) {
      if (tokens[i]?.type !== "fence") continue;
      const blocks = leadingBlocks(tokens.slice(i));
      if (!areAlternatives(blocks)) continue;
      for (const block of blocks) block.info += ` [${labels.get(block.info)}]`;
      tokens.splice(i, blocks.length, new Token("container_code-group_open", "div", 1), ...blocks, new Token("container_code-group_close", "div", -1));
      i += blocks.length + 1;
    }
  });
}
