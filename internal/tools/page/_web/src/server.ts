import { createContext } from "preact";
import { useContext, useEffect, useState } from "preact/hooks";
import { recall, remember } from "./storage";

// The token travels in a header. A cookie would also go to the other ports of the host.
let token = recall("sessionStorage", "token");

export const signedIn = () => token !== "";

export function setToken(value: string) {
  token = value;
  remember("sessionStorage", "token", value);
}

export function request(url: string, signal: AbortSignal) {
  // As UTF-8, so that fetch sends a mistyped token too, and the server calls it wrong.
  const bytes = String.fromCharCode(...new TextEncoder().encode(token));
  return fetch(url, { signal, cache: "no-store", headers: token ? { Authorization: `Bearer ${bytes}` } : {} });
}

export interface Polled<T> {
  /** The last response that succeeded, and when it came. A failure leaves both. */
  data?: T;
  json?: string;
  at?: number;
  failure?: { status?: number; text: string };
}

const timeoutSeconds = 8;

export async function get<T>(name: string, timeout = timeoutSeconds): Promise<Polled<T>> {
  const signal = AbortSignal.timeout(timeout * 1000);
  try {
    const response = await request(`api/v1/${name}`, signal);
    if (response.ok) {
      const json = await response.text();
      return { data: JSON.parse(json), json, at: Date.now(), failure: undefined };
    }
    const plain = response.headers.get("Content-Type")?.startsWith("text/plain");
    const text = plain ? (await response.text()).trim() : "";
    return { failure: { status: response.status, text: text || `status ${response.status}` } };
  } catch (error) {
    if (error instanceof SyntaxError) return { failure: { text: "the response is not JSON" } };
    return { failure: { text: signal.aborted ? `no response within ${timeout} s` : "the instance does not answer" } };
  }
}

export const Frozen = createContext(false);

/** Fetches a route again and again, one request at a time. It rests while frozen, or while the data is final. */
export function usePoll<T>(name: string, seconds: number, final?: (data: T) => boolean): Polled<T> {
  const [state, setState] = useState<Polled<T>>({});
  const frozen = useContext(Frozen);
  const rests = state.data !== undefined && (frozen || final?.(state.data));
  useEffect(() => {
    if (rests) return;
    let ended = false;
    let timer = 0;
    async function poll() {
      const next = await get<T>(name, Math.max(timeoutSeconds, 3 * seconds));
      if (ended) return;
      setState((last) => ({ ...last, ...next }));
      timer = window.setTimeout(poll, seconds * 1000);
    }
    void poll();
    return () => {
      ended = true;
      clearTimeout(timer);
    };
  }, [name, rests]);
  return state;
}
