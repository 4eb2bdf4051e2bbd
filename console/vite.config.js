// One bundle with relative URLs: the next request may reach a node of another version, or pass
// through a proxy with a path prefix. Nothing is inlined, which the content security policy forbids.
export default {
  base: "./",
  build: { modulePreload: false, assetsInlineLimit: 0, cssTarget: ["chrome123", "firefox120", "safari17.5"], license: { fileName: "licenses.txt" } },
};
