import type { JSX } from "preact";
import { elections } from "../core/api";
import { duration, millis, plural } from "../core/format";
import { usePoll } from "../core/poll";
import { commandLine } from "../core/quote";
import { href, route } from "../core/route";
import type { Candidate, Leader } from "@conclavehq/client/gen/election_pb";
import { type Action, ActionButton, actor } from "../ui/action";
import { Badge, Card, Command, Empty, Facts, MissingPage, More, ownerFacts, Tag, Title } from "../ui/parts";
import { type Column, Table } from "../ui/table";
import { age, identity, optional, SessionLink, Text, textOf, ValueBlock, When } from "../ui/text";

/** Ends a term. Without a chosen candidate, the first one leads. */
function handOver({ term, card, leaseId }: Leader, hasCandidates: boolean, chosen?: Candidate, all: Candidate[] = []): Action {
  const { namespace, name } = route.value;
  const unique = all.filter((c) => c.card?.identity === chosen?.card?.identity).length === 1;
  const to = (unique && chosen?.card?.identity) || undefined;
  const toLeaseId = to ? undefined : chosen?.leaseId;
  const successor = chosen ? <Text of={identity(chosen.card, chosen.leaseId)} chip /> : "The first candidate";
  const next = hasCandidates ? <>{successor} leads once it has stopped, or after one TTL.</> : "There is no candidate, so the election will have no leader.";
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
    command: (reason) => commandLine(namespace, "election resign", [name], { term, to, "to-session": toLeaseId, reason }),
    run: async (steps, reason) => {
      const { nextTerm } = await steps.run((requestId) => elections.handOver({ namespace, requestId, name, term, to, toLeaseId, reason, actor: actor() }));
      return nextTerm ? `Term ${nextTerm} has begun.` : "The term has ended.";
    },
  };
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
        leader && (
          <ActionButton needs={["admin", "election", name]} action={() => handOver(leader, true, c, election.candidates)}>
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
            <p class="soft">{waiting ? `${plural(waiting, "candidate is", "candidates are")} ready to take over.` : leader ? "No candidate is ready to take over." : "The next session that campaigns will lead."}</p>
          </div>
        </header>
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
                ["Last handover", election.lastHandOverReason && <Text of={`by ${election.lastHandOverUser || election.lastHandOverActor}: ${election.lastHandOverReason}`} />],
              ]}
            />
            <ValueBlock title="Value" value={leader.value} />
          </Card>
        )}
      </div>
    </>
  );
}
