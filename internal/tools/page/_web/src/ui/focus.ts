import { useLayoutEffect } from "preact/hooks";

/** Keeps the focus on its element when a render moves that among its siblings, which takes the focus from it. */
export function useKeptFocus() {
  const focused = document.activeElement;
  useLayoutEffect(() => {
    const isTaken = document.activeElement === document.body && focused !== document.body && focused?.isConnected;
    if (isTaken && focused instanceof HTMLElement) focused.focus({ preventScroll: true });
  });
}

/** Calls close at the key Escape, unless a field takes that key. */
export function useEscape(close: () => void) {
  useLayoutEffect(() => {
    function pressed({ key, target }: KeyboardEvent) {
      if (key === "Escape" && !(target instanceof HTMLInputElement && target.value)) close();
    }
    addEventListener("keydown", pressed);
    return () => removeEventListener("keydown", pressed);
  });
}
