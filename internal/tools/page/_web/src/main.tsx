import { render } from "preact";
import { useState } from "preact/hooks";
import { App } from "./App";
import { Frozen, setToken } from "./server";
import { SignIn } from "./SignIn";
import { Theme, useTheme } from "./ui/theme";

function Page() {
  const [theme, toggleTheme] = useTheme();
  const [frozen, setFrozen] = useState(false);
  const [locked, setLocked] = useState(false);
  function signOut() {
    setToken("");
    setFrozen(false);
    setLocked(true);
    document.title = "Sign in · kolk";
  }
  if (locked) return <SignIn done={() => setLocked(false)} />;
  return (
    <Theme.Provider value={theme}>
      <Frozen.Provider value={frozen}>
        <App actions={{ toggleTheme, toggleFrozen: () => setFrozen(!frozen), signOut }} />
      </Frozen.Provider>
    </Theme.Provider>
  );
}

render(<Page />, document.getElementById("app")!);
