import type { JSX } from "preact";
import { useEffect, useState } from "preact/hooks";
import { describe } from "../core/api";
import { clock, now } from "../core/clock";
import { capitalize, duration } from "../core/format";
import { failing, paused } from "../core/poll";
import { href, route } from "../core/route";
import { cluster, clusterError, stale } from "../core/state";
import { needsLogin } from "../core/token";
import { Badge } from "../ui/parts";
import { Text } from "../ui/text";

/** Links to this page on the other members, because a page can reach only its own node. */
function OtherMembers(): JSX.Element | null {
  const { section, name, params } = route.value;
  const links = (cluster.value?.members ?? []).flatMap(({ member }) => {
    const url = member?.clientUrls.find((u) => /^https?:\/\/[^/?#]+\/?$/.test(u));
    return member && url && member.name !== cluster.value?.node ? [{ name: member.name, to: `${url.replace(/\/$/, "")}/console/${href(section, name, params)}` }] : [];
  });
  if (!links.length) return null;
  return (
    <span>
      {" "}
      Try another member:{" "}
      {links.map((link) => (
        <a href={link.to}>
          <Text of={link.name} />
        </a>
      ))}
    </span>
  );
}

function Outdated(): JSX.Element {
  const [shownAt] = useState(Date.now());
  const [time, setTime] = useState(shownAt);
  useEffect(() => {
    const timer = setInterval(() => setTime(Date.now()), 1000);
    return () => clearInterval(timer);
  }, []);
  const failures = [...failing.value.values()];
  const elapsed = time - Math.min(shownAt, ...failures.map(({ loadedAt }) => loadedAt));
  const errors = failures.map(({ error }) => error);
  const unreachable = errors.find((error) => error.cause instanceof TypeError);
  const error = unreachable ?? errors[0];
  const title = unreachable ? `Disconnected from ${cluster.value?.node ?? "the node"}` : cluster.value?.hasQuorum === false && !clusterError.value ? "The cluster has no quorum" : capitalize(error ? describe(error) : "");
  return (
    <div class="banner">
      <Badge tone="red" icon="alert" />
      <div>
        <b role="alert">
          <Text of={title} />
        </b>
        <p class="soft">
          The data has not been updated for {duration(Math.max(1, Math.round(elapsed / 1000)) * 1000)}, and actions are disabled.
          <OtherMembers />
        </p>
      </div>
    </div>
  );
}

function Paused(): JSX.Element {
  return (
    <div class="banner">
      <Badge tone="amber" icon="pause" />
      <p>
        <b>Updates are paused.</b> <span class="soft">This is the state at {clock(now.value)}.</span>
      </p>
    </div>
  );
}

/** Says why the page is not current. */
export function Banner(): JSX.Element | null {
  if (needsLogin.value) return null;
  return stale.value ? <Outdated /> : paused.value ? <Paused /> : null;
}
