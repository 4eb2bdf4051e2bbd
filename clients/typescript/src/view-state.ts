import type { Entry } from "./keys.js";

/** A node of a treap. A change copies the path to it, so that earlier trees stay valid. */
export interface Tree {
  readonly entry: Entry;
  readonly priority: number;
  readonly size: number;
  readonly left: Tree | undefined;
  readonly right: Tree | undefined;
}

/** Orders keys as the server does, by code point. JavaScript's own order differs for surrogates. */
function compare(a: string, b: string): number {
  let index = 0;
  while (index < a.length && a.charCodeAt(index) === b.charCodeAt(index)) index++;
  return (a.codePointAt(index) ?? -1) - (b.codePointAt(index) ?? -1);
}

function node({ entry, priority }: Pick<Tree, "entry" | "priority">, left?: Tree, right?: Tree): Tree {
  return { entry, priority, size: 1 + (left?.size ?? 0) + (right?.size ?? 0), left, right };
}

export function withEntry(tree: Tree | undefined, entry: Entry): Tree {
  if (!tree) return node({ entry, priority: Math.random() });
  const order = compare(entry.key, tree.entry.key);
  if (order === 0) return node({ entry, priority: tree.priority }, tree.left, tree.right);
  const child = withEntry(order < 0 ? tree.left : tree.right, entry);
  if (child.priority <= tree.priority) return order < 0 ? node(tree, child, tree.right) : node(tree, tree.left, child);
  if (order < 0) return node(child, child.left, node(tree, child.right, tree.right));
  return node(child, node(tree, tree.left, child.left), child.right);
}

export function withoutKey(tree: Tree | undefined, key: string): Tree | undefined {
  if (!tree) return undefined;
  const order = compare(key, tree.entry.key);
  if (order < 0) return node(tree, withoutKey(tree.left, key), tree.right);
  return order > 0 ? node(tree, tree.left, withoutKey(tree.right, key)) : join(tree.left, tree.right);
}

function join(left: Tree | undefined, right: Tree | undefined): Tree | undefined {
  if (!left || !right) return left ?? right;
  if (left.priority > right.priority) return node(left, left.left, join(left.right, right));
  return node(right, join(left, right.left), right.right);
}

/** The keys of a view at one revision, in order. It never changes, and is read like a `Map` from full keys. */
export class ViewState implements Iterable<[string, Entry]> {
  readonly revision: bigint;
  readonly size: number;
  readonly #tree: Tree | undefined;

  constructor(tree: Tree | undefined, revision: bigint) {
    this.revision = revision;
    this.size = tree?.size ?? 0;
    this.#tree = tree;
  }

  get(key: string): Entry | undefined {
    for (let tree = this.#tree; tree; ) {
      const order = compare(key, tree.entry.key);
      if (order === 0) return tree.entry;
      tree = order < 0 ? tree.left : tree.right;
    }
    return undefined;
  }

  has(key: string): boolean {
    return this.get(key) !== undefined;
  }

  *values(): IterableIterator<Entry> {
    const path: Tree[] = [];
    for (let tree = this.#tree; tree || path.length > 0; ) {
      for (; tree; tree = tree.left) path.push(tree);
      const next = path.pop() as Tree;
      yield next.entry;
      tree = next.right;
    }
  }

  *keys(): IterableIterator<string> {
    for (const { key } of this.values()) yield key;
  }

  *entries(): IterableIterator<[string, Entry]> {
    for (const entry of this.values()) yield [entry.key, entry];
  }

  [Symbol.iterator](): IterableIterator<[string, Entry]> {
    return this.entries();
  }
}
