import type { JSX } from "preact";
import { useEffect, useRef, useState } from "preact/hooks";
import { auth, inspect, namespaces } from "../core/api";
import { now } from "../core/clock";
import { millis } from "../core/format";
import { paused, refresh, usePoll } from "../core/poll";
import { visible } from "../core/quote";
import { href, pageOf, replace, route } from "../core/route";
import { cluster, clusterError, overview, permissions, spaces, stale } from "../core/state";
import { needsLogin, token } from "../core/token";
import { question } from "../core/unsaved";
import { Screen } from "../screens/screen";
import { ActionDialog, pending } from "../ui/action";
import { notice } from "../ui/parts";
import { Banner } from "./banner";
import { DiscardDialog } from "./discard";
import { Login } from "./login";
import { sections } from "./sections";
import { Side } from "./side";
import { Top } from "./top";

/** Asks whether a login is needed before any call that would be rejected and audited. */
export function App(): JSX.Element {
  const [entered, setEntered] = useState(false);
  const sent = token.value;
  useEffect(() => {
    if (entered) return;
    const decide = (login: boolean): void => {
      if (sent !== token.value) return;
      needsLogin.value = login;
      setEntered(!login);
    };
    // Without a quorum this call fails, and the shell shows what the node can still tell.
    auth.getAuth({}, { timeoutMs: 1500 }).then(
      (status) => decide(status.enabled && !status.user),
      () => decide(false),
    );
  }, [sent, entered]);
  return (
    <>
      {entered && <Shell />}
      {needsLogin.value && <Login expired={entered && permissions.value !== undefined} />}
    </>
  );
}

/** Keeps the shared state current, and returns the names of the user's namespaces. */
function useSharedState(): string[] | undefined {
  const { namespace, section } = route.value;
  const { data: view, error } = usePoll([], (options) => inspect.getClusterView({}, options));
  const own = usePoll([], (options) => inspect.getPermissions({}, options), { everyMs: 10_000 }).data;
  const list = usePoll([], (options) => namespaces.listNamespaces({}, options), { everyMs: 10_000 });
  // Other screens need only the counts, and so poll less often.
  const summary = usePoll([namespace], namespace ? (options) => inspect.getOverview({ namespace }, options) : undefined, { everyMs: section ? 4000 : 1000 });
  useEffect(() => {
    cluster.value = view;
    clusterError.value = error;
    if (view && !stale.value) now.value = millis(view.now);
  }, [view, error]);
  useEffect(() => {
    if (paused.value) refresh(); // another URL loads new data, which the clock and the rest must match
  }, [route.value]);
  useEffect(() => {
    permissions.value = own;
  }, [own]);
  useEffect(() => {
    overview.value = { data: summary.data, error: summary.error };
  }, [summary.data, summary.error]);
  useEffect(() => {
    spaces.value = { data: list.data, error: list.error };
  }, [list.data, list.error]);
  return list.data?.namespaces.map((space) => space.name);
}

function Shell(): JSX.Element {
  const { namespace, section, name } = route.value;
  const names = useSharedState();
  const content = useRef<HTMLDivElement>(null);
  const noQuorum = cluster.value?.hasQuorum === false;
  useEffect(() => {
    if (!namespace && (names || noQuorum)) replace(href("", "", { scope: "all" }, !names?.length || names.includes("default") ? "default" : names[0]));
  }, [namespace, names, noQuorum]);
  const page = pageOf(route.value);
  const first = useRef(true);
  // The members are known without a quorum.
  const outdated = section === "members" ? clusterError.value !== undefined : stale.value;
  useEffect(() => {
    document.title = `${visible(name) || sections.find((s) => s.id === section)?.title || "Not found"} · Conclave`;
    pending.value = undefined;
    scrollTo(0, 0);
    if (!first.current && !document.activeElement?.closest(".side")) content.current?.focus({ preventScroll: true });
    first.current = !namespace;
  }, [page]);
  return (
    <>
      <Side namespaces={names} onSkip={() => content.current?.focus()} />
      <main>
        <Top />
        <Banner />
        <div ref={content} tabIndex={-1} class={`content ${outdated ? "stale" : ""}`}>
          {namespace ? <Screen key={page} /> : <h1>Conclave</h1>}
        </div>
        <p class="notice" role="status">
          {notice.value}
        </p>
      </main>
      {pending.value && <ActionDialog {...pending.value} />}
      {question.value && <DiscardDialog answer={question.value} />}
    </>
  );
}
