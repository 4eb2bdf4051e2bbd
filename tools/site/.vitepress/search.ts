import type { DefaultTheme } from "vitepress";

/** What VitePress indexes: the text below a heading, with the titles of the headings above it. */
interface Section {
  id: string;
  titles: string[];
  [field: string]: string | string[];
}

// VitePress sends the source of the next two functions to the browser, so they can use nothing else in this file.

/** Drops filler words and common endings, so that "retry a job" finds "Retries" and "jobs". */
function processTerm(term: string): string | null {
  const word = term.toLowerCase();
  if (/^(a|an|the|to|of|from|in|how|do|i|my)$/.test(word)) return null;
  return word.replace(/(?<=.{4})(ies|ing|ed|es|e|y)$|(?<=.{2}[^s])s$/, "");
}

/** Puts the pages for tasks before the commands' help, the special cases and the pages for contributors. */
function boostDocument(id: string): number {
  return /^\/(docs\/(commands|corner-cases|contributing)|CHANGELOG|benchmarks|test)\b/.test(id) ? 0.4 : 1;
}

/** Returns the options of the search, which also finds the top of a page by its summary. */
export function search(summaries: Map<string, string>): DefaultTheme.LocalSearchOptions {
  function extractField(section: Section, field: string): string {
    if (field !== "summary") return section[field] as string;
    return section.titles.length > 0 ? "" : (summaries.get(section.id.replace(/#.*/, "")) ?? "");
  }
  const options = { fields: ["title", "titles", "text", "summary"], extractField, processTerm };
  return { miniSearch: { options, searchOptions: { boost: { summary: 6, title: 4, titles: 2, text: 1 }, boostDocument } } };
}
