/** A part of formatted JSON. */
export interface Token {
  text: string;
  isValue: boolean;
}

/** Indents a JSON object or array. It copies each token as it is, because JSON.parse rounds numbers. */
export function formatJSON(text: string): Token[] | undefined {
  if (!/^\s*[[{]/.test(text)) return undefined;
  try {
    JSON.parse(text);
  } catch {
    return undefined;
  }
  const tokens = text.match(/"(?:[^"\\]|\\.)*"|[{[]\s*[}\]]|[{}[\],:]|[^\s{}[\],:"]+/g) ?? [];
  let depth = 0;
  const line = (): string => `\n${"  ".repeat(Math.min(depth, 20))}`;
  return tokens.map((token, i) => {
    if (token === "{" || token === "[") {
      depth++;
      return { text: token + line(), isValue: false };
    }
    if (token === "}" || token === "]") {
      depth--;
      return { text: line() + token, isValue: false };
    }
    if (token === "," || token === ":") return { text: token + (token === "," ? line() : " "), isValue: false };
    return { text: token, isValue: tokens[i + 1] !== ":" && !/^[[{]/.test(token) };
  });
}
