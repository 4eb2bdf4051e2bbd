import { signal } from "@preact/signals";
import type { JSX } from "preact";
import { elections } from "../core/api";
import { duration, millis, plural } from "../core/format";
import { usePoll } from "../core/poll";
import { commandLine } from "../core/quote";
import { href, route } from "../core/route";
import type { Candidate, Election, Leader } from "@conclavehq/client/gen/election_pb";
import { ResourceKind } from "@conclavehq/client/gen/inspect_pb";
import { type Action, ActionButton, actor } from "../ui/action";
import { Badge, Card, Command, Empty, Facts, limitFact, MissingPage, More, ownerFacts, Tag, Title } from "../ui/parts";
import { type Column, Table } from "../ui/table";
import { age, identity, optional, SessionLink, Text, textOf, ValueBlock, When } from "../ui/text";
import { LastChange } from "./explained";
import { Now } from "./force";
import { Timeline } from "./timeline";

/** Ends a term. Without a chosen candidate, the first one leads. */
function handOver({ term, card, leaseId }: Leader, hasCandidates: boolean, chosen?: Candidate): Action {
  const { namespace, name } = route.value;
  const atOnce = signal(false);
  const toLeaseId = chosen?.leaseId;
  const successor = chosen ? <><Text of={identity(chosen.card, chosen.leaseId)} chip /> (session {String(chosen.leaseId)})</> : "The first candidate";
  const when = `once the leader has resigned, or after one TTL of the leader's session, unless you choose not to wait.${chosen ? " If it withdraws during the wait, the first candidate leads." : ""}`;
  const next = hasCandidates ? <>{successor} leads {when}</> : "There is no candidate, so the election will have no leader.";
  return {
    title: <>Hand over <Text of={name} chip /></>,
    body: (
      <p>
        Term {String(term)} of <Text of={identity(card, leaseId)} chip /> ends. {next} If another term has already begun, nothing changes.
      </p>
    ),
    confirm: "Hand over",
    destructive: true,
    reason: "required",
    fields: <Now chosen={atOnce} who="leader" />,
    command: (reason) => commandLine(namespace, "election resign", [name], { term, "to-session": toLeaseId, reason }, atOnce.value ? "--now" : ""),
    run: async (steps, reason) => {
      const { nextTerm } = await steps.run((requestId) => elections.handOver({ namespace, requestId, name, term, toLeaseId, reason, actor: actor(), now: atOnce.value }));
      return nextTerm ? `Term ${nextTerm} has begun.` : "The term has ended.";
    },
  };
}

function outlook({ leader, waiting, delayedFor }: Election): string {
  if (delayedFor) return `After the handover, the next term waits up to ${duration(millis(delayedFor))} for the last leader to stop.`;
  if (waiting) return `${plural(waiting, "candidate is", "candidates are")} ready to take over.`;
  return leader ? "No candidate is ready to take over." : "The next session that campaigns will lead.";
}

export function ElectionScreen(): JSX.Element {
  const { namespace, name } = route.value;
  const polled = usePoll([namespace, name], (options) => elections.getElection({ namespace, name, candidates: 100 }, options));
  const election = polled.data?.election;
  if (!election) return <MissingPage name={name} of={polled} />;
  const { leader, waiting } = election;
  const columns: Column<Candidate>[] = [
    { title: "#", class: "faint", cell: (c) => String(c.position) },
    { title: "Session", class: "text", cell: (c) => <SessionLink card={c.card} leaseId={c.leaseId} /> },
    { title: "Value", class: "text soft wide", cell: (c) => optional(textOf(c.value).slice(0, 200)) },
    { title: "Priority", class: "number soft wide", cell: (c) => c.priority },
    { title: "Candidate for", class: "number soft wide", cell: (c) => age(c.card?.since) },
    {
      title: "Action",
      class: "number",
      cell: (c) =>
        c.leaseId === leader?.leaseId ? (
          <span class="tag green promoted">Leader</span>
        ) : leader && (
          <ActionButton needs={["admin", "election", name]} action={() => handOver(leader, true, c)}>
            Make leader…
          </ActionButton>
        ),
    },
  ];
  return (
    <>
      <Title name={name} tags={leader ? <Tag>Term {String(leader.term)}</Tag> : <Tag tone="amber">No leader</Tag>}>
        {leader && (
          <ActionButton needs={["admin", "election", name]} action={() => handOver(leader, waiting > 0n)}>
            Hand over…
          </ActionButton>
        )}
      </Title>
      <section class="card">
        <header class="answer">
          <Badge tone={leader ? "faint" : "amber"} icon="flag" />
          <div>
            <h2>{leader ? <><Text of={identity(leader.card, leader.leaseId)} /> has led for {age(leader.card?.since)}</> : "This election has no leader"}</h2>
            <p class="soft">{outlook(election)}</p>
          </div>
        </header>
        <LastChange kind={ResourceKind.ELECTION} />
        <footer>
          <Command line={commandLine(namespace, "why", [name])} />
        </footer>
      </section>
      <div class="split">
        <Card title="Candidates" count={waiting} aside={<small class="end">By priority, then in order</small>}>
          <Table columns={columns} rows={election.candidates} id={(c) => String(c.ticket)} empty={<Empty icon="flag" title="No candidates" />} />
        </Card>
        {leader && (
          <Card title="Leader" aside={<More to={href("sessions", String(leader.leaseId))}>Open session</More>}>
            <Facts
              of={[
                ["Session", <SessionLink card={leader.card} leaseId={leader.leaseId} />],
                ...ownerFacts(leader.card),
                ["Since", <When at={leader.card?.since} />],
                ["Priority", String(leader.priority)],
                ["Lease", `${duration(millis(leader.expiresIn))} left unless renewed`],
                limitFact(leader.timeLimit),
              ]}
            />
            <ValueBlock title="Value" value={leader.value} />
          </Card>
        )}
      </div>
      <Timeline kind={ResourceKind.ELECTION} />
    </>
  );
}
