import type { JSX } from "preact";
import { useEffect } from "preact/hooks";
import { compact } from "../core/format";
import { href, route } from "../core/route";
import { cluster, overview, permissions } from "../core/state";
import { logOut, token } from "../core/token";
import { Brand, Icon } from "../ui/icon";
import { Text } from "../ui/text";
import { hrefOfSection, type Section, sections } from "./sections";

function count({ id, kind }: Section): string {
  if (id === "members") return String(cluster.value?.members.length ?? "");
  const found = overview.value.data?.counts.find((c) => c.kind === kind);
  return found?.count ? compact(found.count) + (found.truncated ? "+" : "") : "";
}

function User(): JSX.Element | null {
  const own = permissions.value;
  if (!own) return null;
  if (!own.authEnabled) {
    return (
      <a class="user row wide" href={href("users")}>
        <Icon name="alert" class="faint" />
        <span class="faint">No login: anyone can change anything</span>
      </a>
    );
  }
  return (
    <div class="user row">
      <span class="avatar" aria-hidden="true">
        {own.user.match(/[\p{L}\p{N}]/u)?.[0]?.toUpperCase() ?? "?"}
      </span>
      <b>
        <Text of={own.user} />
      </b>
      <small class="cut">
        <Text of={own.roles.join(", ")} />
      </small>
      {token.value && (
        <button type="button" class="copy end" aria-label="Log out" title="Log out" onClick={logOut}>
          <Icon name="out" />
        </button>
      )}
    </div>
  );
}

export function Side({ namespaces, onSkip }: { namespaces: string[] | undefined; onSkip: () => void }): JSX.Element {
  const { namespace, section } = route.value;
  useEffect(() => {
    // On a phone, the sections are one row that scrolls.
    const current = document.querySelector<HTMLElement>(".side nav [aria-current]");
    current?.closest("nav")?.scrollTo({ left: current.offsetLeft - innerWidth / 2 + current.offsetWidth / 2 });
  }, [section]);
  const choose = ({ currentTarget }: { currentTarget: HTMLSelectElement }): void => {
    location.hash = href(section, "", {}, currentTarget.value);
    currentTarget.value = namespace; // until the page has changed, which the user may decline
  };
  return (
    <aside class="side">
      <button type="button" class="button skip" onClick={onSkip}>
        Skip to content
      </button>
      <Brand />
      <div class="button picker">
        <span class="faint">Namespace</span>
        <span class="cut">
          <Text of={namespace} />
        </span>
        <Icon name="pick" class="end faint" />
        <select aria-label="Namespace" value={namespace} onChange={choose}>
          {[...new Set([...(namespaces ?? []), namespace])].map((name) => (
            <option key={name} value={name}>
              {name}
            </option>
          ))}
        </select>
      </div>
      <nav aria-label="Sections">
        {sections.map((s) => (
          <>
            {s.group && <p>{s.group}</p>}
            <a href={hrefOfSection(s)} aria-current={s.id === section ? "page" : undefined}>
              <Icon name={s.icon} />
              {s.title}
              <small class="end">{count(s)}</small>
            </a>
          </>
        ))}
      </nav>
      <User />
    </aside>
  );
}
