import { useRef, useState } from "preact/hooks";

/** A command for a shell, which the caller has quoted. */
export function Command({ text }: { text: string }) {
  const code = useRef<HTMLElement>(null);
  const [label, setLabel] = useState("Copy");
  async function copy() {
    try {
      await navigator.clipboard.writeText(text);
      setLabel("Copied");
    } catch {
      // Browsers have no clipboard API on plain HTTP.
      getSelection()?.selectAllChildren(code.current!);
      setLabel(document.execCommand("copy") ? "Copied" : "Press Ctrl+C");
    }
  }
  return (
    <div class="command">
      <code ref={code}>{text}</code>
      <button type="button" aria-live="polite" onClick={copy} onBlur={() => setLabel("Copy")}>
        {label}
      </button>
    </div>
  );
}
