/** The members of a JSON object, each as the JSON that was sent. */
export type Entry = Record<string, string>;

/** Splits a JSON array into elements, or an object into names and values. JSON.parse would round large integers. */
export function parts(json: string): string[] {
  JSON.parse(json); // what follows relies on valid JSON
  const found: string[] = [];
  let [depth, start, quoted] = [0, 0, false];
  for (let i = 0; i < json.length; i++) {
    const c = json.charAt(i);
    if (c === "\\") i++;
    if (c === '"') quoted = !quoted;
    if (quoted) continue;
    if (depth === 1 && ":,}]".includes(c)) {
      found.push(json.slice(start + 1, i).trim());
      start = i;
    }
    if ((c === "{" || c === "[") && depth++ === 0) start = i;
    if (c === "}" || c === "]") depth--;
  }
  return found.filter(Boolean);
}

export const members = (json: string): Entry =>
  Object.fromEntries(parts(json).flatMap((part, i, all) => (i % 2 ? [] : [[JSON.parse(part), all[i + 1]]])));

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
  /** The same query may succeed later. */
  isOutage?: boolean;
}

/** The reasons with which a range that has begun with status 200 ends in an outage. */
const outages = ["restoring", "moved", "busy", "unreachable", "timeout"];

export async function readResult(response: Response): Promise<Result> {
  const text = await response.text();
  const result: Result = { entries: [], stale: response.headers.get("Kolk-Stale") ?? undefined };
  if (response.status > 501) result.isOutage = true;
  if (!response.headers.get("Content-Type")?.includes("json")) {
    return { ...result, error: `status ${response.status}: ${text.slice(0, 300)}` };
  }
  for (const line of text.split("\n").filter(Boolean).map(members)) {
    if (outages.includes(unquoted(line.reason))) result.isOutage = true;
    if (line.error) result.error = unquoted(line.error);
    else if (line.stale) result.stale = unquoted(line.stale);
    else if (line.more) [result.more, result.cursor] = [true, unquoted(line.cursor)];
    else result.entries.push(line);
  }
  if (result.error === "there is no such entry") delete result.error;
  return result;
}
