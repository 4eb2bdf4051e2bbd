export interface Item {
  readonly weight: number;
  index: number;
}

/** The least power of two that is not below a weight. */
const limitOf = ({ weight }: Item): number => 2 ** (32 - Math.clz32(weight - 1));

/** A set from which an item is drawn by weight. All operations take constant time. An item is in at most one set. */
export class Weighted<T extends Item> {
  /** The items by their limit. */
  readonly #classes = new Map<number, T[]>();
  /** The sum of all limits. */
  #span = 0;

  add(item: T): void {
    const limit = limitOf(item);
    const items = this.#classes.get(limit) ?? [];
    this.#classes.set(limit, items);
    item.index = items.push(item) - 1;
    this.#span += limit;
  }

  remove(item: T): void {
    const limit = limitOf(item);
    const items = this.#classes.get(limit) as T[];
    const last = items.pop() as T;
    if (last !== item) items[item.index] = last;
    last.index = item.index;
    this.#span -= limit;
  }

  draw(): T | undefined {
    // Each round succeeds with a probability above one half.
    while (this.#span > 0) {
      let point = Math.floor(Math.random() * this.#span);
      for (const [limit, items] of this.#classes) {
        const item = items[Math.floor(point / limit)];
        if (item && point % limit < item.weight) return item;
        if (item) break;
        point -= limit * items.length;
      }
    }
    return undefined;
  }
}
