import type { MarkdownRenderer } from "vitepress";

/** Keeps Vue from interpreting the text. The only HTML that a page may contain is comments and <br>. */
export function plainText(md: MarkdownRenderer): void {
  md.disable("emoji");
  md.inline.ruler.push("comment_or_break", (state, silent) => {
    const [html] = /^(<!--.*?-->|<br>)/s.exec(state.src.slice(state.pos, state.posMax)) ?? [];
    if (!html) return false;
    if (html === "<br>" && !silent) state.push("hardbreak", "br", 0);
    state.pos += html.length;
    return true;
  });
  const render = md.renderer.render.bind(md.renderer);
  md.renderer.render = (...args) => render(...args).replace(/\{(?=\{)/g, "&#123;");
}
