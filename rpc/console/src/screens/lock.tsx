import { signal } from "@preact/signals";
import type { ComponentChildren, JSX } from "preact";
import { inspect, mutexes } from "../core/api";
import { now } from "../core/clock";
import { duration, millis, number, plural } from "../core/format";
import { usePoll } from "../core/poll";
import { commandLine } from "../core/quote";
import { href, route } from "../core/route";
import { type LockNode, ResourceKind, type WaitGraph } from "@conclavehq/client/gen/inspect_pb";
import type { Mutex, MutexBreak, MutexHold, MutexWaiter } from "@conclavehq/client/gen/mutex_pb";
import { type Action, ActionButton, actor } from "../ui/action";
import { Icon } from "../ui/icon";
import { Badge, Card, Command, Empty, Facts, limitFact, MissingPage, More, ownerFacts, ReadAt, Tag, Title, type Tone } from "../ui/parts";
import { type Column, Table } from "../ui/table";
import { age, dash, identity, optional, SessionLink, Text, When } from "../ui/text";
import { Now } from "./force";
import { Graph, nameOf, pathOf } from "./graph";
import { Timeline } from "./timeline";

function breakHold(mutex: Mutex, hold: MutexHold): Action {
  const atOnce = signal(false);
  const { namespace } = route.value;
  const [name, token, slot] = [mutex.name, hold.token, mutex.used ? hold.slot : undefined];
  return {
    title: <>Break the hold of <Text of={name} chip /></>,
    body: (
      <p>
        <Text of={identity(hold.card, hold.leaseId)} chip /> loses the lock, and writes that are guarded by token {String(token)} are rejected.
        The next holder waits until it has released the lock, or for one TTL of its session, unless you choose not to wait. If this
        hold has already ended, nothing is broken.
      </p>
    ),
    confirm: "Break lock",
    destructive: true,
    reason: "required",
    fields: <Now chosen={atOnce} who="holder" />,
    command: (reason) => commandLine(namespace, "mutex break", [name], { token, slot, reason }, atOnce.value ? "--now" : ""),
    run: async (steps, reason) => {
      await steps.run((requestId) => mutexes.breakMutex({ namespace, requestId, name, token, slot, reason, actor: actor(), now: atOnce.value }));
      return "The hold was broken.";
    },
  };
}

function holder(lock: LockNode): JSX.Element {
  const hold = lock.mutex?.hold;
  return <Text of={identity(hold?.card, hold?.leaseId)} />;
}

/** Answers why the waiters wait. */
function answer(graph: WaitGraph, path: LockNode[], here: LockNode, mutex: Mutex): [Tone, title: ComponentChildren, detail: ComponentChildren] {
  const root = path.at(-1) ?? here;
  const heldFor = age(root.mutex?.hold?.card?.since);
  const usual = root.usualHold && ` Recent holds took about ${duration(millis(root.usualHold))}.`;
  const alive = " Its session is alive, so the lock will not expire.";
  if (graph.cycle.length) {
    return ["red", `The holders of ${plural(graph.cycle.length, "lock")} wait for each other`, "If it lasts, this is a deadlock. It ends when a wait times out, a session ends, or a lock is broken."];
  }
  if (root !== here) {
    const title = root.mutex?.hold ? <>This lock is {root.stuck ? "stuck" : "waiting"} behind {holder(root)}</> : "The holder is waiting for another lock";
    const held = root.mutex?.hold && <>, which {holder(root)} has held for {heldFor}</>;
    const via = path.length > 2 && `, through ${plural(path.length - 2, "other lock")},`;
    return [root.stuck ? "amber" : "faint", title, <>The holder is waiting{via} for <Text of={nameOf(root)} chip />{held}.{root.stuck && alive}</>];
  }
  if (mutex.delayedFor) return ["amber", `The next holder waits up to ${duration(millis(mutex.delayedFor))}`, "The last hold was lost or broken. The wait gives its work time to stop."];
  if (!mutex.hold) return ["faint", "This lock is free", mutex.waiting ? "Its waiters need another lock too, or exceed its limit." : "Nobody holds it or waits for it."];
  const title = mutex.used ? `${plural(mutex.used, "share")} of this lock ${mutex.used === 1n ? "is" : "are"} in use` : <>{holder(here)} has held this lock for {heldFor}</>;
  const waiting = mutex.waiting ? `It blocks ${plural(here.blocked, "waiter")}.` : "Nobody waits for it.";
  return [here.stuck ? "amber" : "faint", title, `${waiting}${usual ?? ""}${here.stuck ? alive : ""}`];
}

function Waiters({ graph, mutex }: { graph: WaitGraph; mutex: Mutex }): JSX.Element {
  const holds = (waiter: MutexWaiter): JSX.Element => {
    const names = graph.waits.filter((wait) => wait.waitsFor === mutex.name && wait.leaseId === waiter.leaseId).map((wait) => wait.holds);
    const [first] = names;
    if (first === undefined) return dash;
    return (
      <a href={href("locks", first)}>
        <Text of={first} chip /> {names.length > 1 && <small>+{names.length - 1}</small>}
      </a>
    );
  };
  const columns: Column<MutexWaiter>[] = [
    { title: "#", class: "faint", cell: (w) => String(w.position) },
    { title: "Session", class: "text", cell: (w) => <SessionLink card={w.card} leaseId={w.leaseId} /> },
    { title: "Purpose", class: "text soft wide", cell: (w) => optional(w.card?.purpose) },
    { title: "Host", class: "text soft wide", cell: (w) => optional(w.card?.host) },
    { title: "Also holds", class: "text wide", cell: holds },
    { title: "Waiting", class: "number", cell: (w) => age(w.card?.since) },
  ];
  const hidden = Number(mutex.waiting) - mutex.waiters.length;
  return (
    <Card title="Waiters" count={mutex.waiting} aside={<small class="end">First come, first served</small>} footer={hidden > 0 && <small>{plural(hidden, "more waiter")} not shown</small>}>
      <Table columns={columns} rows={mutex.waiters} id={(w) => String(w.ticket)} empty={<Empty icon="check" title="Nobody is waiting" />} />
    </Card>
  );
}

function Sharers({ mutex }: { mutex: Mutex }): JSX.Element {
  const columns: Column<MutexHold>[] = [
    { title: "Slot", class: "faint", cell: (h) => h.slot },
    { title: "Session", class: "text main", cell: (h) => <SessionLink card={h.card} leaseId={h.leaseId} /> },
    { title: "Units", class: "number soft wide", cell: (h) => number(h.units) },
    { title: "Held for", class: "number", cell: (h) => (h.delayedFor ? "Stopping" : age(h.card?.since)) },
    {
      title: "Action",
      class: "number",
      cell: (h) => (
        <ActionButton needs={["admin", "mutex", mutex.name]} unless={!h.leaseId && "This hold has already ended."} class="red" action={() => breakHold(mutex, h)}>
          Break…
        </ActionButton>
      ),
    },
  ];
  return (
    <Card title="Holders" count={mutex.sharers.length}>
      <Table columns={columns} rows={mutex.sharers} id={(h) => `${h.slot} ${h.token}`} />
    </Card>
  );
}

/** The last break is in the replicated state, so it is known without a journal too. */
function LastBreak({ of }: { of: MutexBreak }): JSX.Element {
  return (
    <Facts
      of={[
        ["Last break", <When at={of.at} />],
        ["Broken by", <Text of={of.timedOut ? "its time limit" : of.user || of.actor || "an administrator"} />],
        ["Taken from", <Text of={identity(of.holder)} />],
        ["Reason", <Text of={of.reason} multiline />],
      ]}
    />
  );
}

export function LockScreen(): JSX.Element {
  const { namespace, name } = route.value;
  const explained = usePoll([namespace, name], (options) => inspect.explain({ namespace, kind: ResourceKind.MUTEX, name }, options));
  const graph = explained.data?.graph;
  const here = graph?.locks[0];
  if (!explained.data || !graph || !here?.mutex) return <MissingPage name={name} of={explained} />;
  const { mutex } = here;
  const hold = mutex.used ? undefined : mutex.hold;
  const path = pathOf(graph);
  const root = graph.cycle.length ? undefined : path.slice(1).at(-1);
  const [tone, title, detail] = answer(graph, path, here, mutex);
  const left = millis(hold?.expiresIn) - Math.max(0, now.value - millis(explained.data.readAt));
  const tags = (
    <>
      <Tag>{mutex.used ? "Shared" : mutex.hold ? "Held" : mutex.delayedFor ? "Delayed" : "Free"}</Tag>
      {mutex.waiting > 0n && <Tag tone="amber">{number(mutex.waiting)} waiting</Tag>}
      <ReadAt at={explained.data.readAt} />
    </>
  );
  return (
    <>
      <Title name={name} tags={tags}>
        {hold && (
          <ActionButton needs={["admin", "mutex", name]} class="red" action={() => breakHold(mutex, hold)}>
            Break lock…
          </ActionButton>
        )}
      </Title>
      <section class="card">
        <header class="answer">
          <Badge tone={tone} icon={tone === "red" ? "alert" : mutex.waiting ? "wait" : "lock"} />
          <div>
            <h2>{title}</h2>
            <p class="soft">{detail}</p>
          </div>
          {root && (
            <a class="button primary end" href={href("locks", nameOf(root))}>
              Open the root blocker
              <Icon name="right" />
            </a>
          )}
        </header>
        <Graph graph={graph} />
        <footer>
          <Command line={commandLine(namespace, "why", [name])} />
          <small class="end wide">
            {graph.truncated ? "Part of a larger graph" : graph.cycle.length ? "Wait-for cycle" : "No deadlock"} · revision {String(explained.data.revision)}
          </small>
        </footer>
      </section>
      <div class={hold || mutex.lastBreak ? "split" : "stack"}>
        <div class="stack">
          {mutex.used > 0n && <Sharers mutex={mutex} />}
          <Waiters graph={graph} mutex={mutex} />
        </div>
        {(hold || mutex.lastBreak) && (
          <Card title={hold ? "Holder" : "Last break"} aside={hold && <More to={href("sessions", String(hold.leaseId))}>Open session</More>}>
            {hold && (
              <Facts
                of={[
                  ["Session", <SessionLink card={hold.card} leaseId={hold.leaseId} />],
                  ...ownerFacts(hold.card),
                  ["Since", <When at={hold.card?.since} />],
                  ["Token", <code>{String(hold.token)}</code>],
                  ["Lease", `${duration(left)} left unless renewed`],
                  limitFact(hold.timeLimit),
                ]}
              />
            )}
            {mutex.lastBreak && <LastBreak of={mutex.lastBreak} />}
          </Card>
        )}
      </div>
      <Timeline kind={ResourceKind.MUTEX} />
    </>
  );
}
