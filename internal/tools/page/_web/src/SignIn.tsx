import { useLayoutEffect, useRef, useState } from "preact/hooks";
import { get, setToken } from "./server";

export function SignIn({ done }: { done: () => void }) {
  const input = useRef<HTMLInputElement>(null);
  const [error, setError] = useState("");
  useLayoutEffect(() => input.current?.focus(), []);
  async function submit(event: Event) {
    event.preventDefault();
    setError("");
    setToken(input.current!.value.trim());
    const { failure } = await get("topology");
    if (!failure) return done();
    setToken("");
    setError(failure.status === 401 ? "The token is wrong." : `Cannot sign in: ${failure.text}.`);
    input.current?.select();
  }
  return (
    <main class="gate">
      <form class="card" method="post" onSubmit={submit}>
        <img src="icon.svg" alt="" width="32" height="32" />
        <h1>Sign in to {location.host}</h1>
        <p class="muted">
          Enter the application's <code>HTTP.Token</code>. Only this tab keeps it.
        </p>
        <label>
          <span>Token</span>
          <input ref={input} type="password" autocomplete="current-password" required />
        </label>
        {error && (
          <p class="error" role="alert">
            {error}
          </p>
        )}
        <button class="primary">Sign in</button>
      </form>
    </main>
  );
}
