/** The members of a JSON object, each as the JSON that was sent. */
export type Entry = Record<string, string>;

/** Splits a JSON object into its members. JSON.parse alone would round integers above 2^53. */
export function members(json: string): Entry {
  JSON.parse(json); // what follows relies on valid JSON
  const found: [string, string][] = [];
  let [depth, start, colon, quoted] = [0, 0, 0, false];
  for (let i = 0; i < json.length; i++) {
    const c = json[i];
    if (c === "\\") i++;
    if (c === '"') quoted = !quoted;
    if (quoted) continue;
    if (depth === 1 && c === ":") colon = i;
    if (depth === 1 && colon > start && (c === "," || c === "}")) {
      found.push([JSON.parse(json.slice(start + 1, colon)), json.slice(colon + 1, i).trim()]);
      start = i;
    }
    if ((c === "{" || c === "[") && depth++ === 0) start = i;
    if (c === "}" || c === "]") depth--;
  }
  return Object.fromEntries(found);
}

/** Returns a JSON string without its quotes, and other JSON as it is. The query routes take keys so. */
export const unquoted = (json = ""): string => (json.startsWith('"') ? JSON.parse(json) : json);

export interface Result {
  entries: Entry[];
  more?: boolean;
  cursor?: string;
  /** The age of a standby that has answered. */
  stale?: string;
  /** A range can fail after its first entries. */
  error?: string;
}

export async function readResult(response: Response): Promise<Result> {
  const text = await response.text();
  const result: Result = { entries: [], stale: response.headers.get("Kolk-Stale") ?? undefined };
  if (!response.headers.get("Content-Type")?.includes("json")) {
    return { ...result, error: `status ${response.status}: ${text.slice(0, 300)}` };
  }
  for (const line of text.split("\n").filter(Boolean).map(members)) {
    if (line.error) result.error = unquoted(line.error);
    else if (line.stale) result.stale = unquoted(line.stale);
    else if (line.more) [result.more, result.cursor] = [true, unquoted(line.cursor)];
    else result.entries.push(line);
  }
  if (result.error === "there is no such entry") delete result.error;
  return result;
}
