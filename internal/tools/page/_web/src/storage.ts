// A browser's settings can block storage. The page then forgets at each reload.
type Place = "localStorage" | "sessionStorage";

// Several applications can share an origin behind a proxy.
const key = (name: string) => `${location.pathname} ${name}`;

export function recall(place: Place, name: string) {
  try {
    return window[place].getItem(key(name)) ?? "";
  } catch {
    return "";
  }
}

export function remember(place: Place, name: string, value: string) {
  try {
    window[place].setItem(key(name), value);
  } catch {}
}
