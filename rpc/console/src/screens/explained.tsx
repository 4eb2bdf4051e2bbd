import type { JSX } from "preact";
import { inspect } from "../core/api";
import { usePoll } from "../core/poll";
import { commandLine } from "../core/quote";
import { route } from "../core/route";
import { ResourceKind } from "@conclavehq/client/gen/inspect_pb";
import { Card, Command, Empty, Facts, Missing, Title } from "../ui/parts";
import { Said } from "../ui/text";
import { Timeline } from "./timeline";

/** The server's explanation of the page's resource. */
export function Explanation({ kind, title }: { kind: ResourceKind; title: string }): JSX.Element {
  const { namespace, name } = route.value;
  const explained = usePoll([namespace, name, kind], (options) => inspect.explain({ namespace, kind, name }, options));
  const { data } = explained;
  return (
    <Card title={title} aside={data?.truncated && <small class="end">Truncated</small>} footer={<Command line={commandLine(namespace, "why", [name])} />}>
      {!data ? (
        <Missing of={explained} />
      ) : data.sentences.length ? (
        <div class="part">
          <ul class="said">
            {data.sentences.map((sentence) => (
              <li style={{ "--depth": Math.min(sentence.depth, 8) }}>
                <Said sentence={sentence} links />
              </li>
            ))}
          </ul>
        </div>
      ) : (
        <Empty icon="check" title="Nothing uses this name now" />
      )}
    </Card>
  );
}

/** The last end in the history of the page's resource, however long ago that was. */
export function LastChange({ kind }: { kind: ResourceKind }): JSX.Element | null {
  const { namespace, name } = route.value;
  const last = usePoll([namespace, name, kind], (options) => inspect.explain({ namespace, kind, name }, options), { everyMs: 2000 }).data?.lastChange;
  return last ? <Facts of={[["Last change", <Said sentence={last} />]]} /> : null;
}

/** The page of a counter, rate limit, barrier or partition group. */
export function ExplainedScreen({ kind }: { kind: ResourceKind }): JSX.Element {
  return (
    <>
      <Title name={route.value.name} />
      <Explanation kind={kind} title="State" />
      {kind === ResourceKind.PARTITION && <Timeline kind={kind} />}
    </>
  );
}
