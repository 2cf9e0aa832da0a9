import { createContext } from "preact";
import { useEffect, useState } from "preact/hooks";
import { recall, remember } from "../storage";

/** Tells canvases, which CSS does not reach, when to draw again. */
export const Theme = createContext("light");

const dark = matchMedia("(prefers-color-scheme: dark)");
const systemTheme = () => (dark.matches ? "dark" : "light");

/** The theme follows the system, unless the user has chosen the other one. */
export function useTheme() {
  const [system, setSystem] = useState(systemTheme);
  const [chosen, setChosen] = useState(() => recall("localStorage", "theme"));
  useEffect(() => {
    dark.onchange = () => setSystem(systemTheme());
  }, []);
  const theme = chosen || system;
  document.documentElement.dataset.theme = theme;
  function toggle() {
    const other = theme === "dark" ? "light" : "dark";
    const choice = other === system ? "" : other;
    setChosen(choice);
    remember("localStorage", "theme", choice);
  }
  return [theme, toggle] as const;
}
