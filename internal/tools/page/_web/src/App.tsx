import type { ComponentChildren } from "preact";
import { useEffect, useErrorBoundary } from "preact/hooks";
import type { History, Status, Topology } from "./api";
import { Header, type Actions } from "./Header";
import { useRoute } from "./route";
import { usePoll } from "./server";
import { Card, Empty } from "./ui/parts";
import { views } from "./views";
import { instanceName, Missing } from "./views/common";

export function App({ actions }: { actions: Actions }) {
  const route = useRoute();
  const named = views.find(({ path }) => path === route.view);
  const view = named ?? views[0]!;
  const polled = usePoll<Status>("status", 2);
  const { data: status, failure } = polled;
  useEffect(() => {
    if (failure?.status === 401) actions.signOut();
  }, [failure]);
  useEffect(() => void scrollTo(0, 0), [view, route.params.task]);

  if (!status) {
    const failed = failure && failure.status !== 401;
    return (
      <main class="gate">
        <h1>kolk</h1>
        <p role="status">{failed ? `Cannot load the status: ${failure.text}. Trying again.` : "Loading…"}</p>
      </main>
    );
  }
  return (
    <>
      <Header status={status} polled={polled} view={view} actions={actions} />
      <main tabIndex={-1} class={failure && "stale"}>
        {!named && <Missing what="view" name={route.view} />}
        <Content status={status} view={view} />
      </main>
      <footer class="bottom">
        <span>Served by {instanceName(status, status.served_by) ?? location.host}</span>
        <span>Times of day are in {Intl.DateTimeFormat().resolvedOptions().timeZone}</span>
        <a href="licenses.txt">Licences</a>
      </footer>
    </>
  );
}

/** Keeps history and topology for all views, so that they outlast the instance. */
function Content({ status, view }: { status: Status; view: (typeof views)[number] }) {
  const history = usePoll<History>("history", 5);
  const topology = usePoll<Topology>("topology", 2, ({ id }) => id === status.topology);
  return (
    <Guard key={view.path}>
      <view.View status={status} history={history} topology={topology} />
    </Guard>
  );
}

/** A view that cannot be drawn must not go on showing old numbers. */
function Guard({ children }: { children: ComponentChildren }) {
  const [error] = useErrorBoundary(reportError.bind(window));
  if (!error) return <>{children}</>;
  return (
    <Card title="This view cannot be shown">
      <Empty>{String(error)}. Reload the page: the instance may run another version now.</Empty>
    </Card>
  );
}
