// Renders small texts with the site's configuration, as if they were a page in docs.
import assert from "node:assert/strict";
import { join } from "node:path";
import { after, test } from "node:test";
import { createMarkdownRenderer, disposeMdItInstance, resolveConfig } from "vitepress";

const config = await resolveConfig(".", "build", "production");
const md = await createMarkdownRenderer(config.srcDir, config.markdown);
after(disposeMdItInstance);

/** @param {string} text */
function render(text) {
  return md.render(text, { path: join(config.srcDir, "docs/page.md") });
}

test("only alternatives become tabs", () => {
  for (const [languages, want] of Object.entries({
    "go python ts java sh": ["Go Python TypeScript Java CLI"],
    "go sh text": ["Go CLI"],
    "python ts": ["Python TypeScript"],
    "go python go python": ["Go Python", "Go Python"],
    "python sh": [],
    "sh go": [],
    "xml java": [],
    "python python": [],
    "sh text": [],
  })) {
    const html = render(languages.replace(/(\w+) ?/g, "```$1\nx\n```\n\n"));
    const groups = html.split("vp-code-group").slice(1);
    assert.deepEqual(groups.map((group) => group.match(/[^>]+(?=<\/label>)/g)?.join(" ")), want, languages);
  }
  assert.doesNotMatch(render("```go\nx\n```\n\nThen:\n\n```sh\nx\n```\n"), /vp-code-group/);
});

test("text stays text", () => {
  assert.equal(render("<NAME> is {{a}} :smile: <!-- b -->or<br>#{#id}"), "<p>&lt;NAME&gt; is &#123;{a}} :smile: or<br>\n#{#id}</p>\n");
});

test("headings have GitHub's anchors", () => {
  const html = render("# etcd's v2 API\n## `--wal-dir`: a_b & c\n## 0.6.0\n## 0.6.0\n");
  assert.deepEqual(html.match(/(?<= id=")[^"]+/g), ["etcds-v2-api", "--wal-dir-a_b--c", "060", "060-1"]);
});

test("links lead to pages or to the repository", () => {
  for (const [link, want] of Object.entries({
    "operations.md#replacing-a-node": "/docs/operations.html#replacing-a-node",
    "../README.md#limits": "/#limits",
    "../examples/shop": "/examples/shop/",
    "../benchmarks/RESULTS.md": "/benchmarks/RESULTS.html",
    "../go.mod": "https://github.com/conclavehq/conclave/blob/main/go.mod",
  })) {
    assert.equal(/href="(.*?)"/.exec(render(`[a](${link})`))?.[1], want);
  }
});

test("a dead link is an error", () => {
  assert.throws(() => render("[a](missing.md)"), /docs\/page.md: the link to missing.md names no file/);
  assert.throws(() => render("[a](../sdk/missing.go)"), /names no file/);
  assert.throws(() => render("[a](backup.md#missing)"), /names no heading/);
});
