// The view and its selection are in the URL's fragment: it can be shared, and no server logs it.
import { useLayoutEffect, useReducer } from "preact/hooks";

export type Params = Record<string, string>;

export function link(view: string, params: Params = {}) {
  const query = new URLSearchParams(params).toString();
  return `#/${view}${query && "?"}${query}`;
}

export function route() {
  const [, view = "", query] = /^#\/([^?]*)(.*)/.exec(location.hash) ?? [];
  return { view, params: Object.fromEntries(new URLSearchParams(query)) };
}

/** Changes a parameter without an entry in the browser's history. An empty value removes it. */
export function setParam(name: string, value: string) {
  const { view, params } = route();
  if (value) params[name] = value;
  else delete params[name];
  location.replace(link(view, params));
}

/** Renders the calling component again when the route changes. */
export function useRoute() {
  const [, changed] = useReducer((n: number, _: Event) => n + 1, 0);
  useLayoutEffect(() => {
    addEventListener("hashchange", changed);
    return () => removeEventListener("hashchange", changed);
  }, []);
  return route();
}
